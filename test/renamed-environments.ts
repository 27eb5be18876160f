import type { Plugin } from 'vite';

/** A quoted text or a regular expression that ends on its line. */
const literal = /(['"`/])(?:(?!\1).)*\1/g;

/** In a test file that is imported as `FILE?rename=NAME`, each literal gets `staging-qa` in place of the environment `NAME`. */
export const renamedEnvironments: Plugin = {
  name: 'renamed-environments',
  enforce: 'pre',
  transform(code, id) {
    const name = /\?rename=(\w+)$/.exec(id)?.[1];
    if (!name) return null;
    const renamed = code.replace(literal, (text) => text.replaceAll(new RegExp(`\\b${name}\\b`, 'g'), 'staging-qa'));
    if (renamed === code) throw new Error(`${id} does not name the environment ${name}.`);
    return { code: renamed, map: null };
  },
};
