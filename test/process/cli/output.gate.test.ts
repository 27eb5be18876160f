import { spawn } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, openSync, readdirSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import type { Readable } from 'node:stream';
import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../src/testing/index.ts';
import { run } from '../../cli/command-line.ts';
import { eventOf, recordOf, ScriptedMember, statusOf, stream } from '../../cli/scripted-member.ts';
import { clusterSecret, fastProgram } from '../../harness/cluster.ts';

const program = fastProgram();

// All commands write their output in the same way. These need no registry.
const commands = [['completion', 'bash'], ['list', '--help'], ['--version']];

test.skipIf(!existsSync('/dev/full')).each(commands)('a full disk is an error: %s', async (...args) => {
  const child = spawn(process.execPath, [program, ...args], { stdio: ['ignore', openSync('/dev/full', 'w'), 'pipe'] });
  const [[code], [message]] = await Promise.all([once(child, 'exit'), once(child.stderr as Readable, 'data')]);
  expect(code).toBe(1);
  expect(String(message)).toMatch(/^error: cannot write the output: ENOSPC/);
});

test('a backup that cannot be written names its file', async () => {
  const member = await ScriptedMember.start(() => stream('the beginning'));
  const folder = mkdtempSync(join(tmpdir(), 'manifest-backup-'));
  onTestFinished(async () => {
    await member.stop();
    rmSync(folder, { recursive: true });
  });
  writeFileSync(join(folder, 'secret'), clusterSecret);
  const save = `snapshot save backup --url ${member.url} --cluster-secret-file secret`;
  // With this limit, each write fails as on a full disk.
  const child = spawn('sh', ['-c', `ulimit -f 0; exec '${process.execPath}' '${program}' ${save}`], { cwd: folder });
  const [[code], [message]] = await Promise.all([once(child, 'exit'), once(child.stderr, 'data')]);
  expect([code, String(message)]).toEqual([1, expect.stringMatching(/^error: cannot write backup: EFBIG/)]);
  expect(readdirSync(folder)).toEqual(['secret']);
});

test('a reader that stops early, such as head, is no error', async () => {
  const child = spawn(process.execPath, [program, 'completion', 'bash'], { stdio: ['ignore', 'pipe', 'inherit'] });
  child.stdout.destroy();
  expect(await once(child, 'exit')).toEqual([0, null]);
});

/** Runs a command whose standard output and standard error have no reader, and returns its exit code. */
async function withoutReader(args: readonly string[], input = ''): Promise<unknown> {
  const child = spawn(process.execPath, [program, ...args]);
  onTestFinished(() => void child.kill());
  child.stdout.destroy();
  child.stderr.destroy();
  child.stdin.end(input);
  return (await once(child, 'exit'))[0];
}

test('without a reader, a command finishes its work and keeps its exit code, and a watch ends', async () => {
  const registry = await startTestRegistry();
  onTestFinished(() => registry.close());
  const entries = Array.from({ length: 10 }, (_, i) => ({ name: 'db', id: `db-${i}`, interfaces: { CLI: 'db' } }));
  expect(await withoutReader(['apply', '-', '--url', registry.url], JSON.stringify(entries))).toBe(0);
  expect(await (await fetch(`${registry.url}/v1/services?service=db`)).json()).toHaveLength(10);
  expect(await withoutReader(['watch', '--initial', '--url', registry.url])).toBe(0);

  const member = await ScriptedMember.start(() => ({ body: statusOf(null) }));
  onTestFinished(() => member.stop());
  expect(await withoutReader(['status', '--url', member.url])).toBe(4);
});

test('a new token that nobody reads is an error', async () => {
  const member = await ScriptedMember.start(() => ({ status: 201, body: { name: 'ci', token: 'secret', write: [] } }));
  onTestFinished(() => member.stop());
  const args = ['token', 'create', 'ci', '--read', '--token', 'admin', '--url', member.url];
  expect(await run([...args, '--json'])).toMatchObject({ code: 0, out: expect.stringContaining('"token": "secret"') });
  expect(await withoutReader(args)).toBe(1);
});

// Only GNU's tail can tell.
test.skipIf(process.platform !== 'linux')('a watch ends with its reader, without another change', async () => {
  const member = await ScriptedMember.start(() => stream(eventOf('registered', 7, recordOf('billing', 'b-1'))));
  onTestFinished(() => member.stop());
  const watch = `'${process.execPath}' '${program}' watch --url ${member.url}`;
  const shell = spawn('sh', ['-c', `{ ${watch}; echo "exit code $?" >&2; } | head -1`], { detached: true });
  onTestFinished(() => {
    if (shell.exitCode === null) process.kill(-(shell.pid ?? 0), 'SIGKILL');
  });
  const [[line], [code]] = await Promise.all([once(shell.stdout, 'data'), once(shell.stderr, 'data')]);
  expect(`${line}${code}`).toBe('7 registered billing/b-1 up 1.0.0 -\nexit code 0\n');
});

test('warnings of the registry about a registration go to standard error', async () => {
  const warnings = [{ field: 'interfaces.Rest', message: 'Rename "Rest".' }];
  const result = { name: 'billing', id: 'b-1', lease_id: 1, heartbeat_interval: 10, warnings };
  const member = await ScriptedMember.start(() => ({ status: 201, body: result }));
  const options = ['--version', '1.0.0', '--interface', 'Rest=http://10.0.0.7:9000', '--url', member.url];
  const child = spawn(process.execPath, [program, 'register', 'billing', ...options]);
  const written = { out: '', err: '' };
  child.stdout.on('data', (text) => (written.out += text));
  child.stderr.on('data', (text) => (written.err += text));
  const [code] = await once(child, 'close');
  await member.stop();
  const err = 'warning: interfaces.Rest of service "billing": Rename "Rest".\n';
  expect({ code, ...written }).toEqual({ code: 0, out: 'b-1\n', err });
});
