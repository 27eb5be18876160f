import { once } from 'node:events';
import { existsSync, readFileSync, rmSync } from 'node:fs';
import { createServer } from 'node:http';
import { createServer as createHttp2Server } from 'node:http2';
import type { AddressInfo, Server } from 'node:net';
import { buffer } from 'node:stream/consumers';
import protobuf from 'protobufjs';
import { expect, onTestFinished, test, vi } from 'vitest';
import { type CheckOutcome, CheckRunner, type Probe } from '../../../src/agent/services/check-runner.ts';
import { readCheck } from '../../../src/agent/services/definitions.ts';
import { systemProbe } from '../../../src/agent/services/probing.ts';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { directoryWith } from '../config/directories.ts';
import { ManualTime } from './manual-time.ts';

const checkOf = (body: object) => readCheck({ Name: 'a', Interval: '1s', ...body }, { isFromFile: true });
const probed = (body: object) => systemProbe(systemFacilities)(checkOf(body), new AbortController().signal);

async function portOf(server: Server): Promise<number> {
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

function runnerWith(probe: Probe) {
  const [time, changes] = [new ManualTime(), [] as string[]];
  const runner: CheckRunner = new CheckRunner(time, probe, {
    onChange: (check) => void changes.push(runner.resultOf(check).status),
    onOverdue() {},
  });
  return { time, changes, runner };
}

test('probes HTTP and TCP on loopback', async () => {
  const server = createServer(({ url }, response) => response.writeHead(Number(url?.slice(1))).end());
  const port = await portOf(server);
  expect(await probed({ HTTP: `http://0.0.0.0:${port}/200` })).toEqual({ status: 'passing', output: 'HTTP 200' });
  expect(await probed({ HTTP: `http://localhost:${port}/429` })).toMatchObject({ status: 'warning' });
  expect(await probed({ HTTP: `http://127.0.0.1:${port}/500` })).toMatchObject({ status: 'critical' });
  expect(await probed({ HTTP: `http://:${port}/200` })).toMatchObject({ status: 'passing' });
  expect(await probed({ TCP: `[::]:${port}` })).toMatchObject({ status: 'passing' });
  expect(await probed({ TCP: `:${port}` })).toMatchObject({ status: 'passing' });
});

test('shows the response of a failed HTTP check only if a local file defines the check', async () => {
  const port = await portOf(createServer((_, response) => response.writeHead(503).end('pool exhausted\n')));
  const url = `http://127.0.0.1:${port}/health`;
  expect((await probed({ HTTP: url }))?.output).toBe('HTTP 503: pool exhausted');
  const overHttp = { ...checkOf({ HTTP: url }), isFromFile: false };
  expect((await systemProbe(systemFacilities)(overHttp, new AbortController().signal))?.output).toBe('HTTP 503');
});

test.each([
  ['path', 'HOST/secret', {}],
  ['query', 'HOST/?key=secret', {}],
  ['password', 'a:secret@HOST/', {}],
  ['header', 'HOST/', { Header: { Key: ['secret'] } }],
  ['body', 'HOST/', { Method: 'POST', Body: 'secret' }],
])('does not show the %s of a check, even if the response repeats the request', async (_, target, fields) => {
  const server = createServer(async (request, response) => {
    const { key, authorization } = request.headers;
    response.writeHead(503).end(`${request.url} ${key} ${authorization} ${await buffer(request)}`);
  });
  const result = await probed({
    HTTP: `http://${target.replace('HOST', `127.0.0.1:${await portOf(server)}`)}`,
    ...fields,
  });
  expect(result?.output).toMatch(/^HTTP 503/);
  expect(result?.output).not.toMatch(/secret|Basic/);
});

test('sends the name of a gRPC service as protobuf does, also a long one', async () => {
  const service = 's'.repeat(300);
  const expected = protobuf.Writer.create().uint32(0x0a).string(service).finish();
  const server = createHttp2Server(async (request, response) => {
    const isKnown = (await buffer(request)).subarray(5).equals(expected);
    response.writeHead(200, { 'grpc-status': isKnown ? 0 : 5 }).end(Buffer.from([0, 0, 0, 0, 2, 8, 1]));
  });
  expect(await probed({ GRPC: `127.0.0.1:${await portOf(server)}/${service}` })).toMatchObject({ status: 'passing' });
});

test.each([
  [['sh', '-c', 'echo fine'], 'passing', /^fine/],
  [['sh', '-ec', 'cat /dev/stdin; echo a > /dev/stdout; echo b > /dev/stderr'], 'passing', /^a\nb\n$/],
  [['sh', '-c', 'exit 1'], 'warning', /^$/],
  [['sh', '-c', 'exit 2'], 'critical', /^$/],
  [['/no/such/program'], 'critical', /did not start/],
])('the script %j is %s', async (Args, status, output) => {
  expect(await probed({ Args })).toEqual({ status, output: expect.stringMatching(output) });
});

test('a script ends at its timeout, although its child keeps the output open', async () => {
  const result = await probed({ Args: ['sh', '-c', 'sleep 100 & wait'], Timeout: '50ms' });
  expect(result).toEqual({ status: 'critical', output: 'Timed out (0.05s) running check' });
});

test.runIf(process.platform === 'linux')(
  'a script that cannot be killed is critical at its timeout, and runs again only after its end',
  async () => {
    const [directory, time, kill] = [directoryWith({ hung: '' }), new ManualTime(), process.kill.bind(process)];
    // The shell ends, but its child survives SIGKILL, as it does on a hung mount.
    const spy = vi
      .spyOn(process, 'kill')
      .mockImplementation((pid, signal) => kill(signal === 'SIGKILL' ? Math.abs(pid) : pid, signal));
    const recover = () => rmSync(`${directory}/hung`, { force: true });
    onTestFinished(() => spy.mockRestore());
    onTestFinished(recover);
    const script = 'cd "$0"; (echo run >> runs; while [ -e hung ]; do sleep 0.05; done) & wait';
    const [probe, check] = [systemProbe(time), checkOf({ Args: ['sh', '-c', script, directory], Timeout: '3s' })];
    const next = () => probe(check, new AbortController().signal);
    const results: unknown[] = [];
    void next().then((result) => results.push(result?.status));
    await expect.poll(() => existsSync(`${directory}/runs`)).toBe(true);
    await time.pass(3_000);
    await expect.poll(() => results).toEqual(['critical']);
    await expect.poll(() => spy.mock.calls.length).toBeGreaterThan(1);
    expect(await next()).toEqual({ status: 'critical', output: expect.stringContaining('cannot be killed') });
    recover();
    await expect.poll(next).toMatchObject({ status: 'passing' });
    expect(readFileSync(`${directory}/runs`, 'utf8')).toBe('run\nrun\n');
  },
);

test('the thresholds apply after the first result, even to a script without output', async () => {
  const statuses = ['passing', 'critical', 'passing', 'critical', 'critical', 'passing', 'passing'] as const;
  const left = [...statuses];
  const { time, runner, changes } = runnerWith(async () => ({ status: left.shift() ?? 'passing', output: '' }));
  const check = checkOf({ Args: ['x'], FailuresBeforeCritical: 2, SuccessBeforePassing: 2 });
  runner.run([check]);
  const seen: string[] = [];
  for (const _ of statuses) seen.push(await time.pass(1_000).then(() => runner.resultOf(check).status));
  expect(seen).toEqual(['passing', 'passing', 'passing', 'passing', 'critical', 'critical', 'passing']);
  expect(changes).toEqual(['passing', 'critical', 'passing']);
});

test('a changed check starts only after its earlier run has ended, whose result does not count', async () => {
  const runs: { signal: AbortSignal; end: (result: CheckOutcome) => void }[] = [];
  const { time, runner, changes } = runnerWith((_, signal) => new Promise((end) => runs.push({ signal, end })));
  runner.run([checkOf({ Args: ['old'] })]);
  await time.pass(5_000);
  runner.run([checkOf({ Args: ['new'] })]);
  await time.pass(5_000);
  expect(runs.map(({ signal }) => signal.aborted)).toEqual([true]);
  runs[0]?.end({ status: 'passing', output: '' });
  await time.pass(0);
  expect([runs.length, changes]).toEqual([2, []]);
});

test.each([
  ['a program registers it again', false, 10_000],
  ['a reload reads it again', true, 6_000],
])('a TTL check expires on time if %s', async (_how, isFromFile, expiryMs) => {
  const { time, changes, runner } = runnerWith(async () => null);
  const register = () => runner.run([readCheck({ Name: 'a', TTL: '6s', Status: 'passing' }, { isFromFile })]);
  register();
  await time.pass(4_000);
  register();
  await time.pass(expiryMs - 4_001);
  expect(changes).toEqual([]);
  await time.pass(1);
  expect(changes).toEqual(['critical']);
});
