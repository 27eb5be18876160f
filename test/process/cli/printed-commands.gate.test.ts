import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { copyFileSync, mkdirSync, mkdtempSync, realpathSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, test } from 'vitest';
import { shellWord } from '../../../src/shared/base/text/shell-word.ts';
import type { ClusterStatus } from '../../../src/shared/model/service.ts';
import { fastProgram, freePorts } from '../../harness/cluster.ts';
import { v8Flags } from '../../harness/v8-flags.ts';
import { isLongRun } from '../../long-run.ts';

const patiently = { interval: 100 };
const token = 'a-token-that-only-tests-know';

let root = '';
let folder = '';
let port = 0;
let children: ChildProcess[] = [];

beforeEach(async () => {
  root = realpathSync(mkdtempSync(join(tmpdir(), 'manifest-printed-')));
  const program = [process.execPath, ...v8Flags, fastProgram()].map(shellWord).join(' ');
  writeFileSync(join(root, 'chora-manifest'), `#!/bin/sh\nexec ${program} "$@"\n`, { mode: 0o755 });
  useFolder("Ann's machine");
  // Further members get the ports above.
  [port = 0] = await freePorts(50);
});

afterEach(async () => {
  await stopAll();
  rmSync(root, { recursive: true });
});

function useFolder(name: string): void {
  folder = join(root, name);
  mkdirSync(folder);
}

/** Runs a line in a shell, as an operator who has pasted it. */
function shell(line: string) {
  const env = { PATH: `${root}:${process.env.PATH}`, MANIFEST_URL: `http://127.0.0.1:${port}` };
  const child = spawn('sh', ['-c', line], { cwd: folder, env, detached: true });
  children.push(child);
  const running = { child, text: '' };
  for (const stream of [child.stdout, child.stderr]) stream.on('data', (part) => (running.text += part));
  return running;
}

async function run(line: string) {
  const running = shell(line);
  const [code] = await once(running.child, 'close');
  return { code, text: running.text };
}

async function succeed(line: string): Promise<string> {
  const { code, text } = await run(line);
  expect(code, text).toBe(0);
  return text;
}

async function kill(child: ChildProcess): Promise<void> {
  if (child.exitCode !== null || child.signalCode !== null) return;
  process.kill(-Number(child.pid), 'SIGKILL');
  await once(child, 'close');
}

async function stopAll(): Promise<void> {
  await Promise.all(children.map(kill));
  children = [];
}

/** The printed line that begins with these words. */
function printed(text: string, start: string): string {
  const line = text.split('\n').find((each) => each.trim().startsWith(start));
  expect(line, text).toBeDefined();
  return line?.trim() ?? '';
}

const isReady = (at: number) => fetch(`http://127.0.0.1:${at}/readyz`).then(({ ok }) => ok);

const statusAt = async (at: number) =>
  (await (await fetch(`http://127.0.0.1:${at}/v1/cluster`)).json()) as ClusterStatus;

async function serve(line: string, at = port) {
  const member = shell(line);
  await expect.poll(() => isReady(at).catch(() => member.text), patiently).toBe(true);
  return member;
}

const restPortIn = (line: string) => Number(/--rest-port (\d+)/.exec(line)?.[1]);

async function addMember(invite: string, done = 'has joined the cluster') {
  const line = printed(await succeed(invite), 'chora-manifest join');
  const member = shell(line);
  await expect.poll(() => member.text, patiently).toContain(done);
  return { ...member, port: restPortIn(line) };
}

const serveFirst = (more = '') =>
  serve(
    `chora-manifest serve --data-dir d1 --rest-port ${port} --grpc-port ${port + 2} --peer-port ${port + 3} ${more}`,
  );

/** The lease is allowed only with --ttl-max 5000. */
async function register(at: number, id: string, given = token): Promise<number> {
  const ttl = { heartbeat_interval: 600, unhealthy_after: 1_200, remove_after: 4_800 };
  const body = JSON.stringify({ name: 'billing', id, version: '1.0.0', interfaces: { REST: 'http://a/' }, ttl });
  const headers = { 'content-type': 'application/json', authorization: `Bearer ${given}` };
  return (await fetch(`http://127.0.0.1:${at}/v1/services`, { method: 'POST', headers, body })).status;
}

async function expectRestored(at: number): Promise<void> {
  expect((await fetch(`http://127.0.0.1:${at}/v1/services/billing/one`)).status).toBe(200);
  expect([await register(at, 'two', 'wrong'), await register(at, 'two')]).toEqual([401, 201]);
}

/** The pause after a restore may or may not have ended, and no other finding is expected. */
async function expectRestoredStatus(at: number, node: string): Promise<void> {
  const status = await statusAt(at);
  expect(status).toMatchObject({ node, cluster_id: 'shop' });
  expect(status.advice ?? '').toMatch(/^(For the first 30 s after a restore, .* ends by itself\.)?$/);
}

const doctorAt = (at: number) => run(`chora-manifest doctor --url http://127.0.0.1:${at}`);

const healthy = { code: 0, text: expect.stringMatching(/redundancy +ok +3 voters/) };

// In the gate, the next tests run printed commands. The tests of backups and of the membership check these procedures.
test.runIf(isLongRun)(
  'grows to three members, replaces one, and restores a backup on an invited member and on a new machine',
  async () => {
    writeFileSync(join(folder, 'token'), token);
    const options = '--cluster-id shop --ttl-max 5000 --auth-token-file token';
    const first = await serveFirst(options);
    expect(await register(port, 'one')).toBe(201);
    const secret = '--cluster-secret-file d1/cluster-secret';
    const second = await addMember(`MANIFEST_AUTH_TOKEN=${token} chora-manifest member invite`);
    const third = await addMember(`chora-manifest member invite ${secret}`);
    expect([second.port, third.port].map((each) => (each - port) % 100)).toEqual([10, 20]);
    await expect.poll(() => doctorAt(third.port), patiently).toEqual(healthy);

    const peers = /--peers \S+/.exec((await doctorAt(third.port)).text)?.[0];
    const addresses = [port, second.port, third.port].map((each, i) => `node-${i + 1}=127.0.0.1:${each + 3}`);
    expect(peers).toBe(`--peers ${addresses.join(',')}`);
    await kill(first.child);
    await serveFirst(`${options} ${peers}`);
    await expect.poll(async () => (await statusAt(port)).failures_tolerated, patiently).toBe(1);
    expect((await statusAt(port)).advice).toBeNull();

    await kill(second.child);
    const firstFinding = async () => (await doctorAt(port)).text.split('\n')[1];
    await expect.poll(firstFinding, patiently).toMatch(/^node-2 +problem .*"chora-manifest member replace node-2 /);
    await expect.poll(() => isReady(port), patiently).toBe(true);
    const replace = /"(chora-manifest member replace .*)FILE"/.exec(await succeed('chora-manifest status'))?.[1];
    await addMember(`${replace}d1/cluster-secret`, 'node-2 has left the cluster. It did not respond.');
    await succeed(`chora-manifest snapshot save backup ${secret}`);
    await stopAll();

    const refusal = await run('chora-manifest snapshot restore backup --data-dir .manifest/node-3');
    expect(refusal.code).toBe(1);
    const steps = await succeed(printed(refusal.text, 'mkdir'));
    expect(steps).not.toContain('warning');
    await serve(printed(steps, 'chora-manifest serve'), third.port);
    const invite = `unset MANIFEST_URL; ${printed(steps, 'chora-manifest member invite')}`;
    // An operator gives the new member the directory that the old one had.
    const joinLine = `${printed(await succeed(invite), 'chora-manifest join')} --data-dir d1`;
    await succeed(printed((await run(joinLine)).text, 'mkdir'));
    const invited = restPortIn(joinLine);
    await serve(joinLine, invited);
    await addMember(invite);
    await expect.poll(() => doctorAt(invited), patiently).toEqual(healthy);
    await expectRestoredStatus(third.port, 'node-3');
    await expectRestored(invited);
    await stopAll();

    const old = folder;
    useFolder('new');
    for (const name of ['backup', 'token']) copyFileSync(join(old, name), join(folder, name));
    const withoutSecrets = await succeed('chora-manifest snapshot restore backup --data-dir data');
    expect(withoutSecrets).toMatch(/without the old cluster secret.*the old cluster had a token/s);
    expect((await run(printed(withoutSecrets, 'chora-manifest serve'))).code).toBe(2);
    const fresh = await succeed('chora-manifest snapshot restore backup --data-dir data --auth-token-file token');
    await serve(printed(fresh, 'chora-manifest serve'));
    await addMember(printed(fresh, 'chora-manifest member invite'));
    await expectRestored(port);
    await expectRestoredStatus(port, 'node-1');
  },
  240_000,
);

test('prints only sentences on a terminal while it joins, and how to recover when one of two voters is lost', async () => {
  const first = await serveFirst('--ttl-max 5000');
  expect(await register(port, 'one')).toBe(201);
  expect(await succeed('chora-manifest status')).toContain('leader node-1, no failure tolerated');
  const line = printed(await succeed('chora-manifest member invite'), 'chora-manifest join');
  const onTerminal = 'import pty, sys; pty.spawn(["sh", "-c", sys.argv[1]])';
  const second = shell(`python3 -c ${shellWord(onTerminal)} ${shellWord(`echo $$ >pid; exec ${line}`)}`);
  await expect.poll(() => second.text, patiently).toContain('node-2 has joined the cluster');
  expect(second.text.split('node-2 has joined')[0]).not.toContain('{');
  await succeed('kill -9 $(cat pid)');

  await expect.poll(async () => (await statusAt(port)).advice, patiently).toContain('fewer than a majority');
  const secret = '--cluster-secret-file d1/cluster-secret';
  const commands = ['member replace node-2', 'member invite', 'member transfer-leader node-1', 'snapshot save backup'];
  const refusals = await Promise.all(commands.map((words) => run(`chora-manifest ${words} ${secret}`)));
  const refused = { code: 4, text: expect.stringContaining('needs a majority of the voters, but node-2 does not') };
  expect(refusals).toEqual(commands.map(() => refused));
  await kill(first.child);
  const steps = await succeed(
    /run "(mkdir .*)" on the machine of node-1/.exec(refusals[0]?.text ?? '')?.[1] ?? 'false',
  );
  expect(steps).not.toContain('without the old cluster secret');
  await serve(printed(steps, 'chora-manifest serve'));
  expect((await fetch(`http://127.0.0.1:${port}/v1/services/billing/one`)).status).toBe(200);
  expect((await doctorAt(port)).code).toBe(0);
});

test('recover keeps the options of a member that had only flags, and does not open its writes', async () => {
  writeFileSync(join(folder, 'token'), token);
  const first = await serveFirst('--ttl-max 5000 --auth-token-file token');
  expect(await register(port, 'one')).toBe(201);
  await kill(first.child);
  const recover = 'chora-manifest recover --from d1 --data-dir d2';
  const steps = await succeed(recover);
  expect(steps).toContain('the old cluster had a token');
  expect((await run(printed(steps, 'chora-manifest serve'))).text).toContain('auth-token');
  await serve(printed(await succeed(`${recover} --auth-token-file token`), 'chora-manifest serve'));
  expect(await register(port, 'two', 'a-wrong-token-of-a-stranger')).toBe(401);
  expect(await register(port, 'two')).toBe(201);
});
