import type { Component } from './components.ts';

export const noticesFile = 'dist/THIRD-PARTY-NOTICES.txt';

const rule = '='.repeat(80);

/** Returns one section for each text, with the components that have this text as its heading. */
export function noticeSections(components: readonly Component[]): string {
  const headings = new Map<string, string>();
  for (const { name, version, licence, notice } of components) {
    headings.set(notice, `${headings.get(notice) ?? ''}${name} ${version} (${licence})\n`);
  }
  return [...headings].map(([notice, heading]) => `\n${rule}\n${heading}${rule}\n\n${notice}\n`).join('');
}

export function noticesOf(components: readonly Component[]): string {
  return `Manifest contains or installs the following software of others.\n${noticeSections(components)}`;
}
