import { type ChildProcess, spawn } from 'node:child_process';
import { afterEach, expect, test } from 'vitest';
import { Cluster, fastProgram } from '../../harness/cluster.ts';
import { startPython } from '../../harness/python.ts';
import { call } from '../../harness/rest.ts';
import { waitFor } from '../../harness/wait-for.ts';

/** What a machine that does other things may be late. */
const busyMs = 10_000;

let cluster: Cluster | undefined;
const processes: ChildProcess[] = [];
afterEach(async () => {
  for (const child of processes.splice(0)) child.kill('SIGKILL');
  await cluster?.stop();
  cluster = undefined;
});

interface Kept {
  readonly wrapper: ChildProcess;
  readonly exited: Promise<number | null>;
  /** The command runs, and listens to signals: its process id. */
  readonly ready: Promise<number>;
}

/** Runs a service under the command line, with a lease of so many seconds until unhealthy and removed. */
function keepAlive(urls: readonly string[], lease: readonly [number, number], script: string): Kept {
  const [unhealthyAfter, removeAfter] = lease;
  const wrapper = spawn(
    process.execPath,
    [
      ...[fastProgram(), 'register', 'kept', '--id', 'one', '--version', '1.0.0', '--interface', 'CLI=kept'],
      ...['--heartbeat-interval', '1', '--unhealthy-after', String(unhealthyAfter)],
      ...['--remove-after', String(removeAfter), '--keep-alive', '--', process.execPath, '-e', script],
    ],
    { stdio: ['ignore', 'pipe', 'inherit'], env: { PATH: process.env.PATH ?? '', MANIFEST_URL: urls.join(',') } },
  );
  processes.push(wrapper);
  const exited = new Promise<number | null>((resolve) => wrapper.once('exit', resolve));
  const ready = new Promise<number>((resolve) => wrapper.stdout?.once('data', (said) => resolve(Number(said))));
  return { wrapper, exited, ready };
}

/** What a reader of one member sees: a status, or `gone`; `null` where the member does not answer. */
async function look(url: string): Promise<string | null> {
  const answer = await call(url, 'GET', '/v1/services/kept/one', undefined, { timeoutMs: 2_000 }).catch(() => null);
  if (answer?.status === 200) return answer.body.status;
  return answer?.status === 404 ? 'gone' : null;
}

async function see(url: string, status: string): Promise<void> {
  const what = `the service to be ${status}`;
  await waitFor(async () => (await look(url)) === status || undefined, { what });
}

/** Ends by itself when its parent is gone, so that the test leaves nothing behind. */
const orphanEnds = 'setInterval(() => process.ppid === 1 && process.exit(), 100)';
const staysUntilTold = `${orphanEnds}; process.on('SIGTERM', () => process.exit(7)); console.log(process.pid)`;

test('a service that is killed with its wrapper turns unhealthy and is removed on time; one that ends is gone at once', async () => {
  cluster = await Cluster.start({ nodes: 1 });
  const [url = ''] = cluster.urls;
  const first = keepAlive(cluster.urls, [3, 6], staysUntilTold);
  await see(url, 'up');
  // Past its lease, it is there for its heartbeats alone.
  const registeredAt = Date.parse((await call(url, 'GET', '/v1/services/kept/one')).body.registered_at);
  await waitFor(
    async () => {
      const { status, last_heartbeat } = (await call(url, 'GET', '/v1/services/kept/one')).body;
      expect(status).toBe('up');
      return Date.parse(last_heartbeat) - registeredAt > 4_000 || undefined;
    },
    { what: 'heartbeats past the first lease' },
  );

  first.wrapper.kill('SIGKILL');
  await first.exited;
  const { last_heartbeat } = (await call(url, 'GET', '/v1/services/kept/one')).body;
  await see(url, 'unhealthy');
  const unhealthyMs = Date.now() - Date.parse(last_heartbeat);
  await see(url, 'gone');
  const goneMs = Date.now() - Date.parse(last_heartbeat);
  // Never early; and by its own lease, not the 30 and 60 s of others. To the second is for tests with a clock of their own.
  expect(unhealthyMs).toBeGreaterThanOrEqual(2_900);
  expect(unhealthyMs).toBeLessThan(3_000 + busyMs);
  expect(goneMs).toBeGreaterThanOrEqual(5_900);
  expect(goneMs).toBeLessThan(6_000 + busyMs);

  // A lease of a minute: what is gone when the wrapper has ended was deregistered.
  const second = keepAlive(cluster.urls, [30, 60], staysUntilTold);
  await see(url, 'up');
  await second.ready;
  second.wrapper.kill('SIGTERM');
  expect(await second.exited).toBe(7);
  expect(await look(url)).toBe('gone');

  // And so it was for a service that was killed while its wrapper lives.
  const third = keepAlive(cluster.urls, [30, 60], staysUntilTold);
  await see(url, 'up');
  process.kill(await third.ready, 'SIGKILL');
  expect(await third.exited).toBe(128 + 9);
  expect(await look(url)).toBe('gone');
});

/** Runs a command in a terminal, and pauses its output after the first message. */
const pausedTerminal = `
import os, pty, sys

pid, terminal = pty.fork()
if pid == 0:
    os.execvp(sys.argv[1], sys.argv[1:])
output = b""
while b"registered" not in output:
    output += os.read(terminal, 1024)
os.write(terminal, b"\\x13")  # Ctrl+S
print("paused", flush=True)
sys.stdin.read()
`;

test('a service stays registered while the output of its terminal is paused', async () => {
  cluster = await Cluster.start({ nodes: 1 });
  const [url = ''] = cluster.urls;
  const registration = [
    'register',
    'kept',
    '--id',
    'one',
    '--version',
    '1.0.0',
    '--interface',
    'CLI=kept',
    '--url',
    url,
  ];
  const command = [fastProgram(), ...registration, '--heartbeat-interval', '1', '--keep-alive', '--', 'sleep', '60'];
  const terminal = startPython(['-c', pausedTerminal, process.execPath, ...command]);
  processes.push(terminal);
  await new Promise((resolve) => terminal.stdout.once('data', resolve));
  // Each of these makes the command print a message.
  const other = { name: 'kept', id: 'one', version: '2.0.0', interfaces: { CLI: 'other' } };
  expect((await call(url, 'POST', '/v1/services', other)).status).toBe(200);
  await new Promise((resolve) => setTimeout(resolve, 3_000));
  await call(url, 'DELETE', '/v1/services/kept/one');
  await see(url, 'up');
  expect((await call(url, 'GET', '/v1/services/kept/one')).body.version).toBe('1.0.0');
});
