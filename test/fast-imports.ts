import type { Plugin } from 'vite';

/**
 * Vitest keeps the exports of a module as getters in a hash table, so each use of an import costs a search and a call.
 * This code runs at the end of a module, and turns the getters into plain properties. An export that is still undefined
 * because of a cycle keeps its getter. V8 gives an object a fixed layout when it enumerates an heir of that object.
 */
const replaceGetters = `
;((exported) => {
  for (const name of Object.keys(exported)) {
    const value = exported[name];
    if (value !== undefined) Object.defineProperty(exported, name, { value, writable: true });
  }
  for (const _ in Object.create(exported));
})(__vite_ssr_exports__);
`;

/** The importers of a variable must see its later values, so a module that may export one keeps its getters. */
const variable = /^export (let |var |\{[^}]*\};)/m;

/** Makes calls between the modules of the project almost as cheap in tests as they are in the built program. */
export const fastImports: Plugin = {
  name: 'fast-imports',
  enforce: 'post',
  transform(code, id) {
    if (!/\.tsx?$/.test(id) || variable.test(code)) return null;
    // The code is only appended, so the source map stays valid.
    return { code: code + replaceGetters, map: null };
  },
};
