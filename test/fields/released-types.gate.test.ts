/**
 * A program that compiles against the types of the latest release must still compile. Each test writes a program that
 * imports every exported name, and that reads and constructs every record as the release allowed it.
 */

import { execFile, spawnSync } from 'node:child_process';
import { mkdtempSync, readFileSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { promisify } from 'node:util';
import { afterAll, beforeAll, expect, test } from 'vitest';
import { projectDirectory, runPython } from '../harness/python.ts';
import { checkOut, latestRelease, removedFields } from '../harness/released-programs.ts';

let released: string;
beforeAll(async () => {
  released = mkdtempSync(join(tmpdir(), 'manifest-types-'));
  await checkOut(latestRelease, released, ['clients/python/src']);
  symlinkSync(join(projectDirectory, 'node_modules'), join(released, 'node_modules'));
});
afterAll(() => rmSync(released, { recursive: true }));

/** Returns what a type checker prints if it fails. */
function findErrors(checker: string, parameters: readonly string[], cwd: string): Promise<string> {
  return promisify(execFile)(checker, parameters, { cwd }).then(
    () => '',
    ({ stdout, message }) => stdout || message,
  );
}

/**
 * `Readable` makes each field required, so that the compiler misses an optional field too. It gives all enumerations
 * one type, because a later release can add values.
 */
const readable = `type Readable<T> = T extends string
  ? string extends T ? string : 'enumeration'
  : T extends readonly (infer Entry)[] ? Readable<Entry>[]
  : T extends object ? { [K in keyof T as Exclude<K, ${removedFields.map((name) => `'${name}'`).join(' | ') || 'never'}>]-?: [Readable<T[K]>] }
  : T;`;

test('a TypeScript program of the latest release compiles', async () => {
  const exports = readFileSync(join(released, 'src/client/exports.ts'), 'utf8');
  const statements = [...exports.matchAll(/^export (type )?\{([^}]+)\} from '(.+)'/gm)];
  const namesIn = (list = '') => list.match(/\w+(?=\s*(,|$))/g) ?? [];
  const names = statements.flatMap(([, , list]) => namesIn(list));
  // The other exports are functions, classes and the options that refer to them.
  const records = statements
    .filter(([, isType, , file]) => isType && file?.startsWith('../shared/'))
    .flatMap(([, , list]) => namesIn(list))
    .map((name) => (name === 'ReadResponse' ? 'ReadResponse<number>' : name));
  expect(records).toEqual(expect.arrayContaining(['Explanation', 'Overview', 'InstanceRecord']));

  const current = join(projectDirectory, 'src/client/exports.ts');
  const uses = records.flatMap((name) => [
    `(value: Readable<Current.${name}>): Readable<Released.${name}> => value;`,
    `(value: Released.${name}): Current.${name} => value;`,
  ]);
  const program = [
    `export type { ErrorCode, ${names.join(', ')} } from '${current}';`,
    `import type * as Current from '${current}';`,
    `import type * as Released from './src/client/exports.ts';`,
    readable,
    ...uses,
  ];
  writeFileSync(join(released, 'program.ts'), program.join('\n'));
  const { lib } = JSON.parse(readFileSync(join(projectDirectory, 'tsconfig.json'), 'utf8')).compilerOptions;
  const settings = {
    extends: './tsconfig.json',
    compilerOptions: { lib, rewriteRelativeImportExtensions: false },
    include: ['program.ts'],
  };
  writeFileSync(join(released, 'program.json'), JSON.stringify(settings));
  const tsc = join(projectDirectory, 'node_modules/typescript/bin/tsc');
  expect(await findErrors(process.execPath, [tsc, '-p', 'program.json', '--noEmit'], released)).toBe('');
});

const hasMypy = spawnSync('mypy', ['--version']).status === 0;

test('a Python program of the latest release passes mypy', { skip: !hasMypy }, async () => {
  const environment = { PYTHONPATH: join(released, 'clients/python/src') };
  const program = await runPython(['test/fields/released_types.py', ...removedFields], environment);
  expect(program).toContain("Takes[str]().take(value['verdict']['state'])");
  const file = join(released, 'program.py');
  writeFileSync(file, program);
  const parameters = ['--cache-dir', join(released, 'mypy'), file];
  expect(await findErrors('mypy', parameters, join(projectDirectory, 'clients/python'))).toBe('');
});
