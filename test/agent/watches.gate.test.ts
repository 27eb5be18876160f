import { existsSync, readFileSync, writeFileSync } from 'node:fs';
import { createServer, type RequestListener } from 'node:http';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { startWatches } from '../../src/agent/watches.ts';
import { type Facilities, systemFacilities } from '../../src/client/calls/facilities.ts';
import { startTestRegistry, type TestRegistry } from '../../src/testing/index.ts';
import { configOf, directoryWith } from './config/directories.ts';

let registry: TestRegistry;

beforeAll(async () => {
  registry = await startTestRegistry();
});

afterAll(() => registry.close());

const write = (method: string, path: string, body?: string) =>
  fetch(`${registry.url}/v1/${path}`, { method, ...(body && { body }) });

/** The script gets the path of its log as `$0`. By default, it writes one line with the index and its input. */
async function watching(
  watch: object,
  url = registry.url,
  script = 'echo "$CONSUL_INDEX $(cat /dev/stdin)" >> "$0"',
  facilities = systemFacilities,
) {
  const log = join(directoryWith({}), 'log');
  const { watches } = await configOf({ 'a.json': { watches: [{ ...watch, args: ['sh', '-c', script, log] }] } });
  const warnings: object[] = [];
  const running = startWatches(watches, url, { logger: { warn: (fields) => warnings.push(fields) }, facilities });
  onTestFinished(() => running.stop());
  const lines = () => (existsSync(log) ? readFileSync(log, 'utf8').split('\n').slice(0, -1) : []);
  const inputs = () => lines().map((line) => JSON.parse(line.replace(/^\d+ /, '')));
  return { watches, log, running, warnings, lines, inputs };
}

async function serving(listener: RequestListener): Promise<string> {
  const server = createServer(listener);
  await new Promise<void>((resolve) => server.listen(0, '127.0.0.1', resolve));
  onTestFinished(() => void server.close().closeAllConnections());
  return `http://127.0.0.1:${(server.address() as AddressInfo).port}`;
}

it('passes a key, a prefix and their absence as Consul does', async () => {
  const [key, prefix] = [
    await watching({ type: 'key', key: 'a/b c' }),
    await watching({ type: 'keyprefix', prefix: 'a/' }),
  ];
  const both = () => [key.inputs(), prefix.inputs()];
  await expect.poll(both).toEqual([[null], [null]]);
  await write('PUT', 'kv/a/b%20c', 'v');
  const entry = { Key: 'a/b c', Value: 'dg==' };
  await expect.poll(both).toMatchObject([
    [null, entry],
    [null, [entry]],
  ]);
  await write('DELETE', 'kv/a/b%20c');
  await expect.poll(both).toMatchObject([
    [null, entry, null],
    [null, [entry], null],
  ]);
});

it('passes the instances of a service with a tag, and the list of services', async () => {
  const [service, services] = [
    await watching({ type: 'service', service: 'web', tag: 'x', passingonly: true }),
    await watching({ type: 'services' }),
  ];
  await expect.poll(service.inputs).toEqual([[]]);
  await write('PUT', 'agent/service/register', '{"Name": "web", "ID": "untagged"}');
  await write('PUT', 'agent/service/register', '{"Name": "web", "Tags": ["x"]}');
  await expect.poll(service.inputs).toMatchObject([[], [{ Service: { ID: 'web' } }]]);
  await expect.poll(() => services.inputs().at(-1)).toMatchObject({ web: ['x'] });
});

it('backs off while reads fail, and runs the program only for a different result', async () => {
  const responses = [[200, 7, '{}'], [500], [500], [500], [200, 2, '{}'], [200, 3, '{"a":[]}']] as const;
  const requests: string[] = [];
  const url = await serving((request, response) => {
    const [status, index = 0, body] = responses[requests.length] ?? [];
    requests.push(`${request.headers['x-consul-token']} ${/index=(\d+)/.exec(request.url ?? '')?.[1] ?? 'none'}`);
    if (status) response.writeHead(status, { 'X-Consul-Index': index }).end(body);
  });
  const pauses: number[] = [];
  const facilities: Facilities = {
    monotonicMs: () => 0,
    random: () => 0.5,
    after(delayMs, callback) {
      if (delayMs > 60_000) return () => {};
      pauses.push(delayMs);
      return systemFacilities.after(0, callback);
    },
  };
  const { lines, warnings } = await watching({ type: 'services', token: 't' }, url, undefined, facilities);
  await expect.poll(() => requests).toEqual(['t none', 't 7', 't none', 't none', 't none', 't 2', 't 3']);
  expect(lines()).toEqual(['7 {}', '3 {"a":[]}']);
  expect(pauses).toEqual([375, 750, 1_500, 250]);
  expect(warnings).toHaveLength(1);
});

it('runs the program of a service for a new status or output, but not for a restart of the registry', async () => {
  const presumed = 'This result is from before the restart of the registry. There is no newer result yet.';
  const results = [
    ['passing', 'Connected'],
    ['passing', presumed],
    ['passing', presumed],
    ['passing', 'Connected again'],
    ['critical', 'Refused'],
    ['critical', ''],
    ['critical', 'Refused'],
    ['critical', 'Timeout'],
  ];
  let reads = 0;
  const url = await serving((_, response) => {
    const [Status, Output] = results[reads++] ?? [];
    const indexes = { CreateIndex: reads, ModifyIndex: reads };
    const entry = { Node: indexes, Service: { ID: 'web', ...indexes }, Checks: [{ Status, Output, ...indexes }] };
    if (Status) response.writeHead(200, { 'X-Consul-Index': reads }).end(JSON.stringify([entry]));
  });
  const { inputs } = await watching({ type: 'service', service: 'web' }, url);
  await expect.poll(() => reads).toBe(results.length + 1);
  expect(inputs().map(([{ Checks }]) => Checks[0].Output)).toEqual(['Connected', 'Refused', 'Timeout']);
});

it('logs the output of a program that fails', async () => {
  const { warnings } = await watching({ type: 'services' }, registry.url, 'echo broken >&2; exit 3');
  await expect.poll(() => warnings).toMatchObject([{ exitCode: 3, output: 'broken\n' }]);
});

it('reads nothing while the program runs, and kills its children at the stop', async () => {
  let reads = 0;
  const url = await serving((_, response) => response.writeHead(200, { 'X-Consul-Index': ++reads }).end(`[${reads}]`));
  const { running, lines } = await watching({ type: 'services' }, url, 'sleep 100 & echo $! >> "$0"; wait');
  await expect.poll(lines).toHaveLength(1);
  await running.stop();
  const isRunning = () => {
    try {
      process.kill(Number(lines()[0]), 0);
      // In a container, the first process may never collect a killed orphan.
      return !readFileSync(`/proc/${lines()[0]}/stat`, 'utf8').includes(') Z');
    } catch {
      return false;
    }
  };
  await expect.poll(isRunning).toBe(false);
  expect(reads).toBe(1);
});

it('lets the program of an unchanged watch finish when another watch is added', async () => {
  const script = 'echo began >> "$0"; until [ -e "$0.go" ]; do sleep 0.05; done; echo ended >> "$0"';
  const { running, watches, log, lines } = await watching({ type: 'key', key: 'slow' }, registry.url, script);
  await expect.poll(lines).toEqual(['began']);
  const args = ['sh', '-c', 'echo added >> "$0"', log];
  running.replace(
    watches.flatMap((watch) => [
      { ...watch, args },
      { ...watch, line: watch.line + 1 },
    ]),
  );
  await expect.poll(lines).toContain('added');
  writeFileSync(`${log}.go`, '');
  await expect.poll(lines).toEqual(['began', 'added', 'ended']);
});
