import { spawnSync } from 'node:child_process';
import { mkdtempDisposableSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, test } from 'vitest';

const flakes = (parameters: readonly string[], cwd?: string) =>
  spawnSync(process.execPath, [join(import.meta.dirname, 'main.ts'), ...parameters], { cwd, encoding: 'utf8' });

/** The first run fails a test, the second has an unhandled error, and the third passes. */
const unreliableTests = `
  import { appendFileSync, statSync } from 'node:fs';
  import { expect, test } from 'vitest';
  appendFileSync('runs', 'x');
  const run = statSync('runs').size;
  test('fails once', () => expect(run).not.toBe(1));
  test('leaves an error once', async () => {
    if (run === 2) Promise.reject(new Error('nobody waits'));
    await new Promise(setImmediate);
  });`;

test('counts the failed runs, and names each failed test with its error', () => {
  using directory = mkdtempDisposableSync(join(tmpdir(), 'manifest-flakes-'));
  symlinkSync(join(import.meta.dirname, '../../node_modules'), join(directory.path, 'node_modules'));
  writeFileSync(join(directory.path, 'some.test.ts'), unreliableTests);
  const { status, stdout } = flakes(['--runs', '3', '--load', '1', 'some.test.ts'], directory.path);
  expect(status).toBe(1);
  expect(stdout).toMatch(/^2 of 3 runs \(67 %\) have failed\.\n/);
  expect(stdout).toMatch(/1 of 3 runs \(33 %\): \S*some\.test\.ts: fails once\n {4}AssertionError: expected 1 not/);
  expect(stdout).toMatch(/1 of 3 runs \(33 %\): outside the tests\n.*nobody waits/s);
});

test.each([
  [[], 'Name at least one test file.'],
  [['test/missing.test.ts'], '"test/missing.test.ts" is no test file.'],
  [['--runs', '0', 'test/suites.test.ts'], '--runs must be a whole number from 1 to 999'],
])('refuses the arguments %j', (parameters, message) => {
  expect(flakes(parameters)).toMatchObject({ status: 64, stderr: expect.stringContaining(message) });
});
