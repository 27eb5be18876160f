/** This file finds the software of others that the package `chora-manifest` contains or installs. */

import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';

export interface Component {
  readonly type: 'library' | 'file' | 'application';
  readonly name: string;
  readonly version: string;
  /** The package URL. It contains the version, so two versions of a package are two components. */
  readonly purl: string;
  /** The name by which scanners find advisories for software that is not on npm. */
  readonly cpe?: string;
  /** An SPDX expression. */
  readonly licence: string;
  readonly notice: string;
  /** The folders of an installed package that have its code. */
  readonly places: readonly string[];
}

/** The paths of the modules that a bundle includes, by the folder of that bundle. */
export type BundledModules = Map<string, Set<string>>;

interface Described {
  readonly name: string;
  readonly version: string;
  readonly license?: unknown;
  readonly author?: string | { readonly name: string };
}

const read = (...path: readonly string[]): string => readFileSync(join(...path), 'utf8');

export const npmPurl = (name: string, version: string): string =>
  `pkg:npm/${name.replace('@', '%40')}@${encodeURIComponent(version)}`;

/** Returns the package's licence files, and the file NOTICE, which the Apache licence tells us to pass on. */
function licenceTextsIn(folder: string): string {
  return readdirSync(folder, { withFileTypes: true })
    .filter((entry) => entry.isFile() && /^(licen[cs]e|copying|notice)/i.test(entry.name))
    .map(({ name }) => name)
    .sort()
    .map((name) => read(folder, name).trim())
    .join('\n\n');
}

function npmComponent({ name, version, license, author }: Described, texts: string, place: string): Component {
  if (typeof license !== 'string') {
    throw new Error(`${name} ${version} declares no licence, so Manifest cannot ship it. Use another package.`);
  }
  const holder = typeof author === 'object' ? author.name : author;
  const declared = `The package has no licence file. It declares the licence ${license}`;
  const notice = texts || `${declared}${holder ? ` and the author ${holder}` : ''}.`;
  return { type: 'library', name, version, purl: npmPurl(name, version), licence: license, notice, places: [place] };
}

function packageIn(folder: string, place: string): Component {
  return npmComponent(JSON.parse(read(folder, 'package.json')), licenceTextsIn(folder), place);
}

/**
 * The MCP server's modules are bundles themselves, and their comments name the packages in them. They lack the licences
 * of those packages, so each licence comes from the installed package with the same name.
 */
function packagesInside(module: string, project: string, place: string): Component[] {
  const comments = read(module).matchAll(/^\/\/#region \S*\/\.pnpm\/(@?[^@/]+)@([^_/]+)/gm);
  return [...comments].map(([, flatName = '', version = '']) => {
    const name = flatName.replace('+', '/');
    const folder = join(project, 'node_modules', name);
    if (!existsSync(folder)) {
      throw new Error(`${module} contains ${name} without its licence. Run: npm install --save-dev ${name}@${version}`);
    }
    return { ...packageIn(folder, place), version, purl: npmPurl(name, version) };
  });
}

function bundledPackages(project: string, place: string, modules: ReadonlySet<string>): Component[] {
  const folderOf = (module: string) => /^.*\/node_modules\/(@[^/]+\/)?[^/]+/.exec(module.replaceAll('\\', '/'))?.[0];
  // The bundler also lists modules that it has generated, which have no file.
  const files = [...modules].filter((module) => folderOf(module) && existsSync(module));
  const folders = new Set(files.flatMap((module) => folderOf(module) ?? []));
  return [
    ...[...folders].map((folder) => packageIn(folder, place)),
    ...files.flatMap((module) => packagesInside(module, project, place)),
  ];
}

function installedPackages(project: string): Component[] {
  return Object.entries<{ readonly dev?: boolean }>(JSON.parse(read(project, 'package-lock.json')).packages)
    .filter(([path, { dev }]) => path !== '' && !dev)
    .map(([path]) => packageIn(join(project, path), path));
}

/** The binary of `classic-level` is linked with these libraries, whose versions are those that its sources declare. */
function nativeLibraries(project: string): Component[] {
  const place = 'node_modules/classic-level';
  const sources = join(project, place, 'deps');
  const library = (name: string, version: string | undefined, folder: string): Component => {
    if (!version) throw new Error(`The version of ${name} is not in ${sources}. Adapt ${import.meta.filename}.`);
    const notice = licenceTextsIn(join(sources, name, folder));
    const purl = `pkg:github/google/${name}@${version}`;
    return { type: 'library', name, version, purl, licence: 'BSD-3-Clause', notice, places: [place] };
  };
  const leveldb = /leveldb-([\d.]+)/.exec(readdirSync(join(sources, 'leveldb')).join(' '))?.[1];
  const snappy = read(sources, 'snappy/linux/snappy-stubs-public.h').match(/(?<=define SNAPPY_\w+ )\d+/g);
  return [library('leveldb', leveldb, `leveldb-${leveldb}`), library('snappy', snappy?.join('.'), 'snappy')];
}

/** The versions are from the table `name` of each file in `src/ui/fonts`. */
const fontVersions = { 'hanken-grotesk': '3.013', 'spline-sans-mono': '1.004' };

function fonts(project: string): Component[] {
  return Object.entries(fontVersions).map(([name, version]) => ({
    type: 'file',
    name,
    version,
    purl: `pkg:generic/${name}@${version}`,
    licence: 'OFL-1.1',
    notice: read(project, 'src/ui/public/font-license.txt').trim(),
    places: ['dist/manual', 'dist/ui'],
  }));
}

/** This order does not depend on the locale. */
export const byPurl = (a: { readonly purl: string }, b: { readonly purl: string }): number =>
  Number(a.purl > b.purl) - Number(a.purl < b.purl);

/** Lists each component once, in a fixed order. @throws Error if the licence of a component is unknown */
export function componentsOf(project: string, bundled: BundledModules): Component[] {
  const found = [
    ...installedPackages(project),
    ...[...bundled].flatMap(([place, modules]) => bundledPackages(project, place, modules)),
    ...nativeLibraries(project),
    ...fonts(project),
  ];
  const merged = new Map<string, Component>();
  for (const component of found) {
    const first = merged.get(component.purl) ?? component;
    merged.set(component.purl, { ...first, places: [...new Set([...first.places, ...component.places])].sort() });
  }
  return [...merged.values()].sort(byPurl);
}
