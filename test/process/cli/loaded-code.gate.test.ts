import { execFile } from 'node:child_process';
import { promisify } from 'node:util';
import { expect, onTestFinished, test } from 'vitest';
import { ScriptedMember } from '../../cli/scripted-member.ts';
import { fastProgram } from '../../harness/cluster.ts';

/** This module reports at the exit which files of the bundle were read, and whether the code of `fetch` was loaded. */
const observer = `
import fs from 'node:fs';
import { syncBuiltinESMExports } from 'node:module';
const { readFileSync } = fs;
const files = [];
fs.readFileSync = (file, ...options) => (files.push(String(file).split('/').pop()), readFileSync(file, ...options));
syncBuiltinESMExports();
const hasFetch = () => process.moduleLoadList.some((name) => name.includes('undici'));
process.on('exit', () => fs.writeSync(2, JSON.stringify({ files, hasFetch: hasFetch() })));`;

async function loadedBy(args: readonly string[], variables: Readonly<Record<string, string>> = {}) {
  const options = ['--import', `data:text/javascript,${encodeURIComponent(observer)}`, '--no-warnings'];
  const env = { ...process.env, ...variables };
  const { stdout, stderr } = await promisify(execFile)(process.execPath, [...options, fastProgram(), ...args], { env });
  const { files, hasFetch } = JSON.parse(stderr) as { files: string[]; hasFetch: boolean };
  return { stdout, hasFetch, code: files.filter((file) => file.endsWith('.cjs')) };
}

async function memberWith(tags: readonly string[]): Promise<string> {
  const record = { name: 'web', id: 'a', status: 'up', version: '1.0.0', interfaces: {}, metadata: { tags } };
  const member = await ScriptedMember.start(() => ({ body: [{ ...record, source: 'east' }] }));
  onTestFinished(() => member.stop());
  return member.url;
}

test.each(['--version', '--help', 'help'])('%s loads no command', async (argument) => {
  expect((await loadedBy([argument])).code).toEqual(['program.cjs']);
});

test('the help of a command loads no other command', async () => {
  const { code } = await loadedBy(['help', 'list']);
  expect(code.filter((file) => !file.startsWith('shared'))).toEqual(['program.cjs', 'list.cjs']);
});

test('list loads fetch only if Node.js is told to use a proxy', async () => {
  const args = ['list', '--url', await memberWith([])];
  expect((await loadedBy(args)).hasFetch).toBe(false);
  expect((await loadedBy(args, { NODE_USE_ENV_PROXY: '1', no_proxy: '*' })).hasFetch).toBe(true);
});

test('the built program lines up Japanese text', async () => {
  const { stdout } = await loadedBy(['list', '--url', await memberWith(['決済チーム'])]);
  expect(stdout).toContain('TAGS        SOURCE');
  expect(stdout).toContain('決済チーム  east');
});
