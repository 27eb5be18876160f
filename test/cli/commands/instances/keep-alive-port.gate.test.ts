import { EventEmitter } from 'node:events';
import { mkdtempSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:net';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, onTestFinished, test, vi } from 'vitest';
import { accepts } from '../../../../src/cli/commands/instances/accepting.ts';
import { type PortProbes, untilPortOpens } from '../../../../src/cli/commands/instances/service-port.ts';
import { startingForms } from '../../../../src/cli/commands/instances/starting-checks.ts';
import type { InstanceRecord, RegistrationBody } from '../../../../src/shared/replicated/records.ts';
import { freePorts } from '../../../harness/cluster.ts';
import { processPatienceMs, waitFor } from '../../../harness/wait-for.ts';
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

test('a UDP service whose interface does not name its protocol gets traffic', async () => {
  const { port } = await scene();
  const service = node(`dgram.createSocket('udp4').bind(${port}, '127.0.0.1')`);
  const serves = () => eventually(() => serving('a')).toHaveLength(1);
  expect((await runUntilRegistered(['--interface', `statsd=127.0.0.1:${port}`], service, serves)).code).toBe(143);
});

test('registers a service with a probed check at once, because it serves only when the check passes', async () => {
  const { port } = await scene();
  const flags = ['--interface', `REST=http://127.0.0.1:${port}`, '--check', 'tcp'];
  expect((await runUntilRegistered(flags, ['sleep', '20'])).code).toBe(143);
});

const listed = async (name: string, query = ''): Promise<InstanceRecord[]> =>
  (await fetch(`${registry.url}/v1/services?service=${name}${query}`)).json() as Promise<InstanceRecord[]>;
const serving = (name: string) => listed(name, '&status=serving');
const eventually = <Value>(read: () => Promise<Value>) => expect.poll(read);

/** Runs a service whose port the test opens itself. Resolves when the command has printed `text`. */
async function started(name: string, flags: readonly string[], text = `registered ${name}/`) {
  const signals = new EventEmitter();
  let printed = '';
  const onError = (more: string) => {
    printed += more;
  };
  const line = ['register', name, '--version', '1.0.0', ...flags, '--url', registry.url, '--keep-alive'];
  const ended = run([...line, '--', 'sleep', '30'], { signals, onError });
  onTestFinished(async () => {
    await eventually(async () => signals.emit('SIGTERM')).toBe(true);
    await ended;
  });
  await eventually(async () => printed).toContain(text);
  return () => printed;
}

function open(port: number): void {
  const server = createServer((socket) => socket.destroy()).listen(port, '127.0.0.1');
  onTestFinished(() => void server.close());
}

test.each([
  ['plain', 'REST=http://127.0.0.1', [], undefined],
  ['leased', 'redis=localhost', ['--check', 'ttl'], ['ttl']],
  ['elected', 'REST=http://127.0.0.1', ['--candidate', '--permanent'], undefined],
])('lists the %s service at once, and lets it serve only when its port is open', async (name, start, more, checks) => {
  const { port } = await scene();
  await started(name, ['--interface', `${start}:${port}`, ...more]);
  const before = await listed(name);
  expect([before.map(({ leader }) => leader), await serving(name)]).toEqual([[undefined], []]);
  open(port);
  await eventually(() => serving(name)).toMatchObject([{ id: before[0]?.id, status: 'up' }]);
  expect((await listed(name)).map((each) => each.checks?.map(({ type }) => type))).toEqual([checks]);
});

test('a service whose port stays closed is told how to get traffic', async () => {
  const { port } = await scene();
  const printed = await started('portless', ['--interface', `REST=http://127.0.0.1:${port}`]);
  await expect
    .poll(printed, { timeout: processPatienceMs })
    .toMatch(/no traffic yet: .* --ready-at\. If it has no port/);
});

test('a drain that begins during the start outlasts it', async () => {
  const { port } = await scene();
  await started('drained', ['--id', 'one', '--interface', `REST=http://127.0.0.1:${port}`]);
  expect((await run(['drain', 'drained/one', '--url', registry.url])).code).toBe(0);
  open(port);
  await eventually(() => listed('drained')).toMatchObject([{ status: 'up', draining: true }]);
});

test('an instance with the same id keeps its traffic until the port of its successor is open', async () => {
  const { port } = await scene();
  await registry.register('replaced', 'one', '127.0.0.1:9');
  await started('replaced', ['--id', 'one', '--interface', `REST=http://127.0.0.1:${port}`], 'cannot notice');
  expect(await serving('replaced')).toMatchObject([{ interfaces: { REST: 'http://127.0.0.1:9' } }]);
  open(port);
  await eventually(() => serving('replaced')).toMatchObject([{ interfaces: { REST: `http://127.0.0.1:${port}` } }]);
});

test('why names an id that several starting services use', async () => {
  for (const port of await freePorts(2))
    await started('cloned', ['--id', 'one', '--interface', `REST=http://127.0.0.1:${port}`]);
  expect(await (await fetch(`${registry.url}/v1/why/cloned`)).text()).toContain('registered in turn with the id one');
});

test('starts whose first probe finds the port open count as no failures', async () => {
  const probing = await startMember(async () => ({ status: 'passing', output: 'Connected' }));
  onTestFinished(() => probing.stop());
  const read = async (path: string) => (await fetch(`${probing.url}/v1/${path}`)).json();
  for (const id of ['one', 'two', 'three', 'four']) {
    const body = { name: 'quick', id, version: '1.0.0', interfaces: { REST: `http://${id}:9000` } };
    await probing.member.registry.register(startingForms(body, { host: id, port: 9000 })[0] as RegistrationBody);
    await eventually(async () => {
      await probing.clock.advance(100);
      return read(`services?service=quick&status=serving&instance_id=${id}`);
    }).toHaveLength(1);
    await probing.member.registry.register(body);
  }
  expect(await read('why/quick')).toMatchObject({ verdict: { needs_attention: false } });
});

test.each(['"$@"; true', 'env -i "$@"; true', `trap 'kill $!; sleep 0.1' TERM; "$@" & wait`])(
  "a stop ends a script's program with one signal, and waits for its clean-up (%s)",
  async (line) => {
    const { port, file, isOpen } = await scene();
    const cleanUp = `setTimeout(() => { fs.writeFileSync('${file}', 'clean'); process.exit() }, 600)`;
    const program = `process.once('SIGTERM', () => ${cleanUp}); net.createServer().listen(${port}); setTimeout(process.exit, 20000)`;
    const script = ['sh', '-c', line, 'sh', ...node(program)];
    const listens = () => waitFor(async () => (await isOpen()) || undefined, { what: 'the port' });
    const { code, err } = await runUntilRegistered(['--interface', 'CLI=a'], script, listens);
    expect(code).toBe(143);
    expect(err).toMatch(/stopping the processes that your service has left: \d+\. .* start it separately/);
    expect([await isOpen(), readFileSync(file, 'utf8')]).toEqual([false, 'clean']);
  },
);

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
