import fs, { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { setImmediate } from 'node:timers/promises';
import { beforeEach, expect, onTestFinished, test, vi } from 'vitest';
import { isKept } from '../garbage.ts';

let directory: string;
beforeEach(() => {
  directory = mkdtempSync(join(tmpdir(), 'manifest-compiled-'));
  writeFileSync(join(directory, 'program.cjs'), "module.exports = require('./part.cjs');");
  writePart('a');
  return () => rmSync(directory, { recursive: true });
});

const writePart = (text: string) => writeFileSync(join(directory, 'part.cjs'), `module.exports = '${text}';`);
const cacheFiles = () => readdirSync(join(directory, 'cache')).map((name) => join(directory, 'cache', name));
const inodes = () => cacheFiles().map((file) => statSync(file).ino);

/** Each run gets a new loader, like a new process. */
async function run(): Promise<unknown> {
  vi.resetModules();
  return (await import('../../src/cli/run-compiled.ts')).runCompiled(join(directory, 'program.cjs'));
}

test('compiles each file once', async () => {
  expect(await run()).toBe('a');
  const first = inodes();
  expect(first).toHaveLength(2);
  expect(await run()).toBe('a');
  expect(inodes()).toEqual(first);
});

test('adds the functions that a running program has called to the cache', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const bytes = () => cacheFiles().reduce((sum, file) => sum + statSync(file).size, 0);
  writeFileSync(join(directory, 'part.cjs'), 'module.exports = function later() { return [1, 2].join(); };');
  const later = (await run()) as () => string;
  const before = bytes();
  expect(later()).toBe('1,2');
  vi.runAllTimers();
  expect(bytes()).toBeGreaterThan(before);
});

test('loads the late files of a running command from its own release, and keeps no other command', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  const write = (name: string, value: string) => writeFileSync(join(directory, name), `module.exports = ${value};`);
  write('program.cjs', '[require("./part.cjs"), () => require("./other.cjs")]');
  write('part.cjs', '() => require("./late.cjs")');
  write('late.cjs', 'require("./shared.cjs")');
  for (const name of ['shared.cjs', 'other.cjs']) write(name, '"old"');
  const [late, other] = (await run()) as [() => string, () => string];
  vi.runAllTimers();
  rmSync(join(directory, 'late.cjs'));
  for (const name of ['shared.cjs', 'other.cjs']) write(name, '"new"');
  expect([late(), other()]).toEqual(['old', 'new']);
});

test('does not use the code of an older source of the same length', async () => {
  await run();
  writePart('b');
  expect(await run()).toBe('b');
});

test('replaces a damaged cache', async () => {
  await run();
  for (const file of cacheFiles()) writeFileSync(file, readFileSync(file).fill(0xff, 40));
  const damaged = cacheFiles().map((file) => readFileSync(file));
  expect(await run()).toBe('a');
  for (const [i, file] of cacheFiles().entries()) expect(readFileSync(file)).not.toEqual(damaged[i]);
});

test('works if the cache cannot be written', async () => {
  writeFileSync(join(directory, 'cache'), '');
  expect(await run()).toBe('a');
});

test('keeps no buffer with the source or the cache of a loaded file', async () => {
  // A module that keeps its `require` also keeps the variables of the loader.
  writeFileSync(join(directory, 'part.cjs'), 'module.exports = () => require;');
  await run();
  const read = vi.spyOn(fs, 'readFileSync');
  syncBuiltinESMExports();
  const kept = await run();
  const buffers = read.mock.results.flatMap(({ value }) => (Buffer.isBuffer(value) ? [new WeakRef(value)] : []));
  read.mockClear();
  read.mockRestore();
  syncBuiltinESMExports();
  expect(buffers).toHaveLength(4);
  await setImmediate();
  expect(buffers.map(isKept)).toEqual([false, false, false, false]);
  expect(kept).toBeTypeOf('function');
});

test('reads no loaded file again when it looks for the late files', async () => {
  vi.useFakeTimers({ toFake: ['setTimeout'] });
  onTestFinished(() => void vi.useRealTimers());
  writeFileSync(join(directory, 'part.cjs'), 'module.exports = () => require("./late.cjs");');
  writeFileSync(join(directory, 'late.cjs'), '');
  await run();
  const read = vi.spyOn(fs, 'readFileSync');
  syncBuiltinESMExports();
  vi.runAllTimers();
  const files = read.mock.calls.map(([file]) => file);
  read.mockRestore();
  syncBuiltinESMExports();
  expect(files).toEqual([join(directory, 'late.cjs')]);
});
