/** Reads the rules for imports from the tables in `src/README.md` and in the README of each layer. */

import { type Import, read } from './imports.ts';

interface Row {
  /** The path from `src/`. */
  readonly folder: string;
  /** The text of the third column, which says what the folder may import from other layers. */
  readonly rule: string;
}

/** Returns the rows of the table whose first column has the given heading. */
function rowsOf(page: string, heading: string): Row[] {
  const table = read(page)
    .split('\n\n')
    .find((block) => block.startsWith(`| ${heading} |`));
  const lines = table?.trim().split('\n').slice(2) ?? [];
  return lines.map((line) => {
    const [, first = '', , rule = ''] = line.split('|');
    return { folder: namesIn(first)[0] ?? '', rule: rule.trim() || 'any' };
  });
}

const namesIn = (text: string): string[] => text.match(/(?<=`)[\w/-]+(?=`)/g) ?? [];
const isBelow = (file: string, folder: string): boolean => file.startsWith(`${folder}/`);

export const layers = rowsOf('src/README.md', 'layer');

/** The folders of all layers, each layer's from the lowest to the highest. A layer without a table is one folder. */
export const folders = layers.flatMap((layer) => {
  const rows = rowsOf(`src/${layer.folder}/README.md`, 'folder');
  return rows.length > 0 ? rows : [layer];
});

const layerOf = (file: string): Row | undefined => layers.find(({ folder }) => isBelow(file, folder));

export const folderOf = (file: string): Row | undefined =>
  folders.filter(({ folder }) => isBelow(file, folder)).sort((a, b) => b.folder.length - a.folder.length)[0];

/** A rule is "any", "all but" with a list of folders, or a list of folders, which may be empty. */
function permits({ rule }: Row, file: string): boolean {
  if (rule === 'any') return true;
  const isNamed = namesIn(rule).some((folder) => isBelow(file, folder));
  return rule.startsWith('all but ') ? !isNamed : isNamed;
}

export function isAllowed({ from, to }: Pick<Import, 'from' | 'to'>): boolean {
  const layer = layerOf(from);
  const [user, used] = [folderOf(from), folderOf(to)];
  if (!layer || !user || !used || folders.indexOf(used) > folders.indexOf(user)) return false;
  return layer === layerOf(to) || (permits(layer, to) && permits(user, to));
}
