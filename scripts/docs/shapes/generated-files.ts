import { existsSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { generateEmptyFields } from './empty-fields.ts';
import { generatePythonTypes } from './python-types.ts';
import { generatedNote, projectDirectory } from './source-text.ts';
import { generateTypeScriptTypes } from './typescript-types.ts';

export interface StaleFile {
  /** The path from the root of the project. */
  readonly path: string;
  /** The text that the file should have. It is absent if no schema generates the file any longer. */
  readonly text?: string;
}

/** Compares the files that are generated from the API's schemas with those on disk. */
export function findStaleFiles(): StaleFile[] {
  const files = [...generateTypeScriptTypes(), ...generatePythonTypes(), generateEmptyFields()];
  const paths = files.map(({ path }) => path);
  const neighbours = [...new Set(paths.map(dirname))].flatMap(listFiles);
  const orphans = neighbours.filter((path) => !paths.includes(path) && read(path)?.includes(generatedNote));
  return [...files.filter(({ path, text }) => read(path) !== text), ...orphans.map((path) => ({ path }))];
}

export function refresh({ path, text }: StaleFile): void {
  const file = join(projectDirectory, path);
  mkdirSync(dirname(file), { recursive: true });
  if (text === undefined) rmSync(file);
  else writeFileSync(file, text);
}

function listFiles(folder: string): string[] {
  const directory = join(projectDirectory, folder);
  const entries = existsSync(directory) ? readdirSync(directory, { withFileTypes: true }) : [];
  return entries.filter((entry) => entry.isFile()).map(({ name }) => `${folder}/${name}`);
}

function read(path: string): string | undefined {
  const file = join(projectDirectory, path);
  return existsSync(file) ? readFileSync(file, 'utf8') : undefined;
}
