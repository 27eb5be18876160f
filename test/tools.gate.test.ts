import { spawnSync } from 'node:child_process';
import { existsSync } from 'node:fs';
import { expect, test } from 'vitest';
import { tools } from '../scripts/tools/tools.ts';

const dispatcher = ['scripts/tools/main.ts'];
const run = (...parameters: readonly string[]) =>
  spawnSync(process.execPath, [...dispatcher, ...parameters], { encoding: 'utf8' });

test('the program of each tool exists', () => {
  expect(tools.filter(({ file }) => !existsSync(file))).toEqual([]);
});

test('an unknown name fails with the list of the tools', () => {
  expect(run('mutation')).toMatchObject({
    status: 2,
    stderr: expect.stringMatching(/no tool "mutation".* mutations /s),
  });
});

test('a tool gets its arguments, and sets the exit code', () => {
  expect(run('mutations', '--jobs', '9')).toMatchObject({
    status: 64,
    stderr: expect.stringContaining('--jobs must be'),
  });
});

test.each(tools.filter(({ hasHelp }) => hasHelp))('the help of $name builds nothing', ({ name }) => {
  // Without a PATH, a build would fail because it finds no npm.
  const help = spawnSync(process.execPath, [...dispatcher, name, '--help'], { encoding: 'utf8', env: { PATH: '' } });
  expect(help).toMatchObject({ status: 0, stdout: expect.stringContaining('--'), stderr: '' });
});
