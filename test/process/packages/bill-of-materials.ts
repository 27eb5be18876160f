/** This file finds what a package contains from its files alone, and compares that with its bill of materials. */

import { readdirSync, readFileSync } from 'node:fs';
import { basename, join } from 'node:path';
import { Ajv } from 'ajv';
import { expect } from 'vitest';
import { projectDirectory } from '../../harness/python.ts';
import { filesBelow } from './package-files.ts';

const read = (...path: readonly string[]): string => readFileSync(join(...path), 'utf8');

function nameAndVersion(file: string): string {
  const { name, version } = JSON.parse(read(file));
  return `${name} ${version}`;
}

/** Returns the name and version of each package in the `node_modules` of a folder. */
export function packagesInstalledIn(folder: string): string[] {
  return filesBelow(folder)
    .filter((path) => /node_modules\/(@[^/]+\/)?[^/]+\/package\.json$/.test(path))
    .map((path) => nameAndVersion(join(folder, path)));
}

/** Returns the folders of the project that the comments before the bundled modules name. */
function foldersInComments(program: string): string[] {
  const chunks = readdirSync(join(program, 'dist/bundle')).filter((name) => name.endsWith('.cjs'));
  const comment = /^\/\/(?:#region)? \S*?((?:node_modules\/(?:@[^/]+\/)?[^/]+\/)+)/gm;
  const folders = [...chunks.map((name) => `bundle/${name}`), 'testing/bundle.js'].flatMap((file) =>
    [...read(program, 'dist', file).matchAll(comment)].map(([, folder = '']) => folder),
  );
  return [...new Set(folders)];
}

function schemaErrors(sbom: unknown): unknown {
  const folder = join(projectDirectory, 'node_modules/@cyclonedx/cyclonedx-library/res/schema');
  const schema = (name: string) => JSON.parse(read(folder, `${name}.SNAPSHOT.schema.json`));
  const ajv = new Ajv({ strict: false, validateFormats: false });
  for (const name of ['spdx', 'jsf-0.82']) {
    ajv.addSchema(schema(name), `http://cyclonedx.org/schema/${name}.SNAPSHOT.schema.json`);
  }
  ajv.validate(schema('bom-1.6'), sbom);
  return ajv.errors;
}

/**
 * Requires a valid SBOM and a licence notice for all that the package in the folder `program` bundles, and for `more`.
 * @returns the name and version of each entry
 */
export function expectWholeSbom(program: string, more: readonly string[] = []): string[] {
  const sbom = JSON.parse(read(program, 'dist/sbom.cdx.json'));
  expect(schemaErrors(sbom)).toBeNull();
  const entries: readonly Record<'name' | 'version' | 'purl', string>[] = sbom.components;
  const listed = entries.map(({ name, version }) => `${name} ${version}`);
  const purls = entries.map(({ purl }) => purl);
  expect(purls).toEqual([...new Set(purls)].sort());

  const ofUi = ['preact', '@preact/signals', '@preact/signals-core'].map((name) => `node_modules/${name}`);
  const folders = [...foldersInComments(program), ...ofUi].map((folder) => join(projectDirectory, folder));
  expect(folders.length).toBeGreaterThan(50);
  const contained = [...folders.map((folder) => nameAndVersion(join(folder, 'package.json'))), ...more];
  expect(contained.filter((each) => !listed.includes(each))).toEqual([]);
  const fonts = readdirSync(join(projectDirectory, 'src/ui/fonts')).map((file) => basename(file, '.woff2'));
  // The MCP server's own bundle contains content-type, and the binary of classic-level contains LevelDB.
  expect(entries.map(({ name }) => name)).toEqual(expect.arrayContaining([...fonts, 'content-type', 'leveldb']));

  const notices = read(program, 'dist/THIRD-PARTY-NOTICES.txt');
  expect(listed.filter((each) => !notices.includes(`\n${each} (`))).toEqual([]);
  const licences = folders
    .flatMap((folder) => readdirSync(folder).map((name) => join(folder, name)))
    .filter((file) => /licen[cs]e/i.test(basename(file)));
  expect(licences.filter((file) => !notices.includes(read(file).trim()))).toEqual([]);
  return listed;
}
