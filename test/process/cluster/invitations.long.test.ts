import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  realpathSync,
  renameSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, expect, test } from 'vitest';
import type { ClusterStatus } from '../../../src/shared/model/service.ts';
import { run as runCommand } from '../../cli/command-line.ts';
import { fastProgram, freePorts, patientRequests } from '../../harness/cluster.ts';
import { v8Flags } from '../../harness/v8-flags.ts';
import { waitFor } from '../../harness/wait-for.ts';

const folder = mkdtempSync(join(tmpdir(), 'manifest-invitations-'));
const children: ChildProcess[] = [];
afterAll(async () => {
  await Promise.all(children.map(kill));
  rmSync(folder, { recursive: true, force: true });
});

const authToken = 'a-token-that-only-tests-know';

async function kill(child: ChildProcess): Promise<void> {
  if (child.kill('SIGKILL')) await once(child, 'exit');
}

function start(words: readonly string[]) {
  const child = spawn(process.execPath, [...v8Flags, fastProgram(), ...words], { cwd: folder, env: patientRequests });
  children.push(child);
  const output = { out: '', err: '' };
  child.stdout.on('data', (text) => (output.out += text));
  child.stderr.on('data', (text) => (output.err += text));
  const prints = (text: string) =>
    waitFor(() => (output.out + output.err).includes(text) || undefined, { timeoutMs: 60_000, what: text }).catch(() =>
      expect(output.out + output.err).toContain(text),
    );
  return { child, words, output, prints };
}

/** The command runs in this process, which takes much less CPU time. */
const run = (...words: readonly string[]) => runCommand(words);

async function startMember(dataDirectory: string, ...words: readonly string[]) {
  const [rest, grpc, peer] = await freePorts(3);
  const flags = `--data-dir ${dataDirectory} --rest-port ${rest} --grpc-port ${grpc} --peer-port ${peer}`.split(' ');
  return { ...start([...words, ...flags]), url: `http://127.0.0.1:${rest}`, flags };
}

const statusOf = async ({ url }: { readonly url: string }) =>
  (await (await fetch(`${url}/v1/cluster`)).json()) as ClusterStatus;

async function hasVoters(member: { readonly url: string }, ...numbers: readonly number[]): Promise<void> {
  const state = async () => {
    const { members, advice } = await statusOf(member);
    const voters = members.map(({ id, voter, reachable }) => (voter && reachable ? id : `not ${id}`));
    return { voters, advice, reads: (await fetch(`${member.url}/v1/services`)).ok };
  };
  const expected = { voters: numbers.map((number) => `node-${number}`), advice: null, reads: true };
  await expect.poll(state, { timeout: 60_000, interval: 100 }).toEqual(expected);
}

test('a single member grows to three and five members with invitations, replaces a lost one, and shrinks to one', async () => {
  const first = await startMember(
    '1',
    'serve',
    '--auth-token',
    authToken,
    '--ttl-max',
    '3000',
    '--backup-dir',
    'backups',
  );
  await hasVoters(first, 1);
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_200, remove_after: 2_400 };
  const body = JSON.stringify({ name: 'billing', id: 'one', version: '1.0.0', interfaces: { REST: 'http://a/' }, ttl });
  const register = async (url: string, token: string) => {
    const headers = { 'content-type': 'application/json', authorization: `Bearer ${token}` };
    return (await fetch(`${url}/v1/services`, { method: 'POST', headers, body })).status;
  };
  expect(await register(first.url, authToken)).toBe(201);

  // The secret is in the data directory once there is one.
  const operator = ['--cluster-secret-file', join(folder, '1', 'cluster-secret')];
  const joinWith = (dataDirectory: string, command: string) =>
    startMember(dataDirectory, ...command.trim().split(' ').slice(1, 4));
  const invite = async (dataDirectory: string, { url }: { readonly url: string }, ...words: readonly string[]) => {
    const { code, out, err } = await run('member', ...words, '--url', url, ...operator);
    expect(code, err).toBe(0);
    return joinWith(dataDirectory, out);
  };
  expect((await run('member', 'invite', '--url', first.url)).err).toContain('set MANIFEST_AUTH_TOKEN');
  const config = join(folder, 'first.json');
  writeFileSync(config, JSON.stringify({ 'auth-token': authToken }));
  const invited = await run('member', 'invite', '--url', first.url, '--config', config);
  expect(invited.err).toMatch(/^To add node-2, .*--cluster-secret-file .*1\/cluster-secret\n$/s);
  const second = await joinWith('2', invited.out);
  const third = await invite('3', first, 'invite');
  for (const member of [second, third]) await member.prints('has joined the cluster');
  // Without advice, the members have the same options.
  await hasVoters(third, 1, 2, 3);
  expect(await register(third.url, 'wrong')).toBe(401);
  // Otherwise, backups would end when the last founder is replaced.
  await expect.poll(() => readdirSync(join(folder, 'backups')).join(), { timeout: 60_000 }).toContain('_node-3_');
  // A service manager starts the member in another working directory.
  const stored = JSON.parse(readFileSync(join(folder, '3', 'options.json'), 'utf8'));
  expect(stored['backup-dir']).toBe(realpathSync(join(folder, 'backups')));
  expect(statSync(join(folder, '2', 'cluster-secret')).mode & 0o077).toBe(0);
  expect((await fetch(`${first.url}/v1/snapshot`)).status).toBe(401);

  await Promise.all([first, second].map(({ child }) => kill(child)));
  const [firstAgain, secondAgain] = [start(first.words), start(second.words)];
  // The third one can still show the processes that have ended.
  for (const member of [second, third]) await hasVoters(member, 1, 2, 3);
  const fourth = await invite('4', third, 'invite');
  const fifth = await invite('5', third, 'invite');
  for (const member of [fourth, fifth]) await member.prints('has joined the cluster');
  await hasVoters(fifth, 1, 2, 3, 4, 5);

  // The new member has the addresses of the lost one.
  await kill(secondAgain.child);
  rmSync(join(folder, '2'), { recursive: true });
  const replacement = await run('member', 'replace', 'node-2', '--url', fifth.url, ...operator);
  const unused = await run('member', 'replace', 'node-2', '--url', fifth.url, ...operator);
  const sixth = start([...replacement.out.split(' ').slice(1, 4), ...second.flags]);
  await sixth.prints('node-2 has left the cluster');
  for (const member of [second, fifth]) await hasVoters(member, 1, 3, 4, 5, 6);
  await (await joinWith('unused', unused.out)).prints('node-2 has left, and another member has joined since.');

  const ask = (...words: readonly string[]) => run('member', ...words, '--url', second.url, ...operator);
  const { leader } = await statusOf(second);
  const { rest_address } = (await statusOf(second)).members.find(({ id }) => id === leader) ?? {};
  expect((await ask('drain', `${leader}`)).out).toBe(`${leader} is drained. You can stop it now.\n`);
  expect((await statusOf({ url: `${rest_address}` })).leader).not.toBe(leader);
  expect((await fetch(`${rest_address}/readyz`)).status).toBe(503);
  await ask('drain', `${leader}`, '--undo');
  expect((await fetch(`${rest_address}/readyz`)).status).toBe(200);

  for (const [number, { child }] of [
    [1, firstAgain],
    [3, third],
    [4, fourth],
    [5, fifth],
  ] as const) {
    const { code, err } = await ask('remove', `node-${number}`);
    expect(code, err).toBe(0);
    await kill(child);
  }
  await kill(sixth.child);
  start(['serve', '--config', '2/options.json']);
  await hasVoters(second, 6);
  expect((await fetch(`${second.url}/v1/services/billing/one`)).status).toBe(200);

  operator[1] = join(folder, '2', 'cluster-secret');
  const replica = await invite('7', second, 'invite', '--role', 'replica');
  await replica.prints('node-7 has joined the cluster. It is a replica.');
  const nextReplica = await invite('8', second, 'replace', 'node-7');
  await nextReplica.prints('It is a replica.\nnode-7 has left the cluster');

  const { out } = await run('member', 'invite', '--role', 'replica', '--url', second.url, ...operator);
  const lost = await startMember('9', ...out.split(' ').slice(1, 4), '--peer-address', '127.0.0.1:1');
  await lost.prints('Check that the members can connect to 127.0.0.1:1.');
  await expect.poll(async () => (await statusOf(second)).advice, { timeout: 60_000 }).toMatch(/^node-9 runs and waits/);
  await kill(lost.child);
  const corrected = start([...lost.words, '--peer-address', `127.0.0.1:${lost.flags.at(-1)}`]);
  await corrected.prints('node-9 has joined the cluster');
  const isReady = () => fetch(`${lost.url}/readyz`).then(({ ok }) => ok);
  await expect.poll(isReady, { timeout: 60_000 }).toBe(true);

  await kill(corrected.child);
  renameSync(join(folder, '9'), join(folder, 'moved'));
  await start(['serve', '--config', 'moved/options.json']).prints('if you moved or copied the directory');
  const moved = start([...corrected.words, '--data-dir', 'moved']);
  await expect.poll(() => isReady().catch(() => false), { timeout: 60_000 }).toBe(true);
  expect(moved.output.err).not.toContain('has joined');
}, 240_000);
