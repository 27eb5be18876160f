import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import { fillBlocks } from './markdown.ts';
import { referenceTables } from './tables.ts';

export interface Page {
  readonly path: string;
  readonly stored: string;
  /** This is the text of the page, with its tables generated from their current sources. */
  readonly generated: string;
}

const directory = fileURLToPath(new URL('../../docs/', import.meta.url));

/** The pages of the manual that have a block `<!-- generated:NAME -->`. */
export function generatedPages(): Page[] {
  const tables = referenceTables();
  return readdirSync(directory)
    .filter((name) => name.endsWith('.md'))
    .map((name) => ({ path: directory + name, stored: readFileSync(directory + name, 'utf8') }))
    .filter(({ stored }) => stored.includes('<!-- generated:'))
    .map((page) => ({ ...page, generated: fillBlocks(page.stored, 'generated', (name) => tables[name]) }));
}
