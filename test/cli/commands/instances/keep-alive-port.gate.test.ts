import { EventEmitter } from 'node:events';
import { existsSync, mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { accepts } from '../../../../src/cli/commands/instances/accepting.ts';
import { type PortProbes, untilPortOpens } from '../../../../src/cli/commands/instances/service-port.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { waitFor } from '../../../harness/wait-for.ts';
import { startMember } from '../../../server/api/dns/dns-member.ts';
import { run } from '../../command-line.ts';

let registry: Awaited<ReturnType<typeof startMember>>;

beforeAll(async () => {
  registry = await startMember();
});

afterAll(() => registry.stop());

async function scene() {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-port-'));
  onTestFinished(() => rmSync(directory, { recursive: true }));
  const [port = 0] = await freePorts(1);
  return { port, file: join(directory, 'file'), isOpen: () => accepts({ host: '127.0.0.1', port }) };
}

/** Runs a command under `--keep-alive`, and stops it once it is registered and `beforeStop` has ended. */
function runUntilRegistered(
  flags: readonly string[],
  command: readonly string[],
  beforeStop: () => unknown = () => {},
) {
  const signals = new EventEmitter();
  const stop = vi.fn().mockImplementationOnce(async () => {
    await beforeStop();
    signals.emit('SIGTERM');
  });
  const onError = (text: string) => {
    if (text.includes('registered a/')) stop();
  };
  const line = ['register', 'a', '--version', '1.0.0', ...flags, '--url', registry.url, '--keep-alive', '--'];
  return run([...line, ...command], { signals, onError });
}

const node = (code: string) => [process.execPath, '-e', code];

test.each(['CLI=a', 'UDP=127.0.0.1:9', 'syslog=udp://127.0.0.1:9'])(
  'registers %s without a TCP port',
  async (given) => {
    expect((await runUntilRegistered(['--interface', given], ['sleep', '20'])).code).toBe(143);
  },
);

test('registers a UDP service whose interface does not name its protocol', async () => {
  const { port } = await scene();
  const service = node(`dgram.createSocket('udp4').bind(${port}, '127.0.0.1')`);
  expect((await runUntilRegistered(['--interface', `statsd=127.0.0.1:${port}`], service)).code).toBe(143);
});

test('registers a service with a probed check at once, because it serves only when the check passes', async () => {
  const { port } = await scene();
  const flags = ['--interface', `REST=http://127.0.0.1:${port}`, '--check', 'tcp'];
  expect((await runUntilRegistered(flags, ['sleep', '20'])).code).toBe(143);
});

test.each([
  ['REST=http://127.0.0.1', []],
  ['redis=localhost', ['--check', 'ttl']],
])('registers %s with %j only when its port is open', async (start, more) => {
  const { port, file } = await scene();
  const listen = `fs.writeFileSync('${file}', ''); net.createServer().listen(${port}, '127.0.0.1')`;
  let wasOpen = false;
  await runUntilRegistered(
    ['--interface', `${start}:${port}`, ...more],
    node(`setTimeout(() => { ${listen} }, 300)`),
    () => {
      wasOpen = existsSync(file);
    },
  );
  expect(wasOpen).toBe(true);
});

test.each(['', 'env -i'])("a stop ends a script's program, and waits for its clean-up (%s)", async (wrapper) => {
  const { port, file, isOpen } = await scene();
  const cleanUp = `setTimeout(() => { fs.writeFileSync('${file}', 'clean'); process.exit() }, 200)`;
  const program = `process.on('SIGTERM', () => ${cleanUp}); net.createServer().listen(${port}); setTimeout(process.exit, 20000)`;
  const script = ['sh', '-c', `${wrapper} "$@"; true`, 'sh', ...node(program)];
  const listens = () => waitFor(async () => (await isOpen()) || undefined, { timeoutMs: 10_000, what: 'the port' });
  expect((await runUntilRegistered(['--interface', 'CLI=a'], script, listens)).code).toBe(143);
  expect([await isOpen(), readFileSync(file, 'utf8')]).toEqual([false, 'clean']);
});

/** Returns after how many seconds the wait ends on the machine 10.0.0.7, or `null` if it lasts for five minutes. */
async function secondsUntilReady(host: string, connect: (host: string, seconds: number) => string) {
  let nowMs = 0;
  const stopping = new AbortController();
  const probes = {
    ownHosts: () => ['127.0.0.1', '10.0.0.7'],
    connect: async (address: { host: string }) => connect(address.host, nowMs / 1_000),
    takesDatagrams: async () => false,
    monotonicMs: () => nowMs,
    async pause() {
      nowMs += 1_000;
      if (nowMs > 300_000) throw new Error('The wait does not end.');
    },
  } as PortProbes;
  return untilPortOpens({ host, port: 9000, mayBeUdp: false }, stopping.signal, probes).then(
    () => nowMs / 1_000,
    () => null,
  );
}

test.each<[string, string, number | null, Parameters<typeof secondsUntilReady>[1]]>([
  ['a slow service on this machine', '10.0.0.7', 200, (_, seconds) => (seconds < 200 ? 'refused' : 'accepted')],
  [
    'a service that listens only on loopback',
    '10.0.0.7',
    null,
    (host) => (host === '10.0.0.7' ? 'refused' : 'accepted'),
  ],
  [
    'a service behind NAT',
    '203.0.113.7',
    3,
    (host, seconds) => (host === '10.0.0.7' && seconds >= 3 ? 'accepted' : 'failed'),
  ],
  [
    'a service behind NAT with another port',
    '203.0.113.7',
    10,
    (host) => (host === '203.0.113.7' ? 'failed' : 'refused'),
  ],
  ['a service behind a router that refuses', '203.0.113.7', 60, () => 'refused'],
])('%s at %s is ready after %s s', async (_, host, seconds, connect) => {
  expect(await secondsUntilReady(host, connect)).toBe(seconds);
});
