/** Each function lists one kind of the public names of a build. A line that a later build lacks is a break. */

import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import type { Command } from 'commander';
import { Cluster } from '../../harness/cluster.ts';
import { runPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { importFrom, programOf } from './packages.ts';

export const entryPoints = ['client/index', 'client/grpc/index', 'testing/index'];

/** These exported types need an argument. */
export const generic = /^(Read(Response|Answer)|Resolved)$/;

function textsIn(directory: string, pattern: RegExp): string[] {
  return readdirSync(directory, { recursive: true, encoding: 'utf8' })
    .filter((name) => pattern.test(name))
    .map((name) => readFileSync(join(directory, name), 'utf8'));
}

/** The names that a file of type declarations exports, even through `export *`. */
export function exportsOf(file: string): string[] {
  const text = readFileSync(file, 'utf8');
  const captured = (pattern: RegExp) => [...text.matchAll(pattern)].map(([, part = '']) => part);
  return [
    ...captured(/^export \* from '(.*)\.[jt]s'/gm).flatMap((path) => exportsOf(join(dirname(file), `${path}.d.ts`))),
    ...captured(/^export (?:type )?\{(.*?)\}/gms).flatMap((list) => list.match(/\w+(?=\s*(,|$))/g) ?? []),
    ...captured(/^export (?:declare )?(?:class|const|function|interface|type) (\w+)/gm),
  ];
}

async function packageExports(root: string): Promise<string[]> {
  const lines = ['package.json', 'clients/typescript/package.json'].flatMap((file) => {
    const { name, exports, bin = {} } = JSON.parse(readFileSync(join(root, file), 'utf8'));
    return Object.entries({ ...exports, ...bin }).map((entry) => `${name} ${JSON.stringify(entry)}`);
  });
  for (const entry of entryPoints) {
    lines.push(...exportsOf(join(root, `dist/${entry}.d.ts`)).map((name) => `${entry} declares ${name}`));
    lines.push(...Object.keys(await importFrom<object>(root, `${entry}.js`)).map((name) => `${entry} has ${name}`));
  }
  return lines;
}

async function pythonNames(root: string): Promise<string[]> {
  const env = { PYTHONPATH: join(root, 'clients/python/src') };
  return (await runPython([join(import.meta.dirname, 'public-names.py')], env)).trim().split('\n');
}

async function commandsAndFlags(root: string): Promise<string[]> {
  const { createProgram } = await importFrom<{ createProgram(io: object): Promise<Command> }>(root, 'cli/program.js');
  const linesOf = (command: Command, path: string): string[] => [
    path,
    ...command.aliases().map((alias) => `${path} alias ${alias}`),
    ...command.registeredArguments.flatMap(({ required }, i) => [
      `${path} argument ${i}`,
      ...(required ? [`required ${path} argument ${i}`] : []),
    ]),
    ...command.options.flatMap(({ long, short, envVar, defaultValue, argChoices = [], mandatory, required }) => [
      `${path} ${long} ${required ? 'with' : 'without'} a value`,
      ...[short, envVar, ...argChoices].flatMap((word) => (word ? [`${path} ${long} ${word}`] : [])),
      ...(defaultValue === undefined ? [] : [`${path} ${long} default ${JSON.stringify(defaultValue)}`]),
      ...(mandatory ? [`required ${path} ${long}`] : []),
    ]),
    ...command.commands.flatMap((child) => linesOf(child, `${path} ${child.name()}`)),
  ];
  return linesOf(await createProgram({}), 'chora-manifest');
}

/** The table of options is generated from the definitions that members use. */
async function optionsOfMembers(root: string): Promise<string[]> {
  const page = readFileSync(join(root, 'docs/configuration.md'), 'utf8');
  const rows = page.matchAll(/^\| `(--[\w-]+)[^`]*` \| `(\w+)` \| (.*?) \|/gm);
  return [...rows].map(([, flag, variable, value]) => `${flag} ${variable} default ${value}`);
}

async function variables(root: string): Promise<string[]> {
  const texts = [...textsIn(join(root, 'src'), /\.ts$/), ...textsIn(join(root, 'clients/python/src'), /\.py$/)];
  return [...texts, ...(await optionsOfMembers(root))].flatMap((text) => text.match(/\bMANIFEST_\w*[A-Z]\b/g) ?? []);
}

/** Adds the labels from the manual, because a metric shows its labels only after its first event. */
function metricsOf(root: string, exposed: string): string[] {
  const rows = readFileSync(join(root, 'docs/metrics.md'), 'utf8').matchAll(
    /^\| `(manifest_\w+)` \|(?: [a-z]+ \|)?([^|]*)\|/gm,
  );
  const labels = (name = '', list: readonly string[] | null) => (list ?? []).map((label) => `${name} label ${label}`);
  return [
    ...(exposed.match(/^# TYPE .*/gm) ?? []),
    ...[...exposed.matchAll(/^(\w+)\{(.*)\}/gm)].flatMap(([, name, list = '']) =>
      labels(name, list.match(/\w+(?==")/g)),
    ),
    ...[...rows].flatMap(([, name, list = '']) => labels(name, list.match(/(?<=`)[a-z_]+(?=`)/g))),
  ];
}

/** Lists the routes with their parameters, status codes, fields and the values of enumerations. */
function routesOf(document: { readonly paths: object }): string[] {
  const resolve = (reference: string): unknown =>
    reference
      .split('/')
      .slice(1)
      .reduce<unknown>((part, key) => (part as Record<string, unknown>)[key], document);
  const walk = (node: unknown, path: string, entered: readonly string[]): string[] => {
    if (Array.isArray(node)) return node.flatMap((item) => walk(item, path, entered));
    if (typeof node !== 'object' || node === null) return [];
    const { $ref, in: place, name } = node as Record<string, unknown>;
    if (typeof $ref === 'string') return entered.includes($ref) ? [] : walk(resolve($ref), path, [...entered, $ref]);
    const here = typeof place === 'string' ? `${path} ${place} ${name}` : path;
    const children = Object.entries(node).flatMap(([key, value]) => {
      if (key === 'enum' || key === 'const') return [value].flat().map((item) => `${here} = ${item}`);
      if (/^examples?$/.test(key)) return [];
      return walk(value, /^(any|one|all)Of$/.test(key) ? here : `${here} ${key}`, entered);
    });
    return [here, ...children];
  };
  return walk(document.paths, '', []);
}

async function routesAndMetrics(root: string): Promise<string[]> {
  const cluster = await Cluster.start({ hasDefaultTimers: true, nodes: 1, program: programOf(root) });
  try {
    const get = async (path: string) => (await call(cluster.url(0), 'GET', path)).body;
    return [...routesOf(await get('/v1/openapi.json')), ...metricsOf(root, await get('/v1/metrics'))];
  } finally {
    await cluster.stop();
  }
}

export const surface: Readonly<Record<string, (root: string) => Promise<string[]>>> = {
  'package exports': packageExports,
  'Python names': pythonNames,
  'commands and flags': commandsAndFlags,
  'options of members': optionsOfMembers,
  variables,
  'routes and metrics': routesAndMetrics,
};
