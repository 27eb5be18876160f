import { subscribe, unsubscribe } from 'node:diagnostics_channel';
import type { ClientRequest } from 'node:http';
import { expect, onTestFinished, test } from 'vitest';
import { startTestRegistry } from '../../../../src/testing/index.ts';
import { Cluster } from '../../../harness/cluster.ts';
import { call } from '../../../harness/rest.ts';
import { run } from '../../command-line.ts';

const numbers = Array.from({ length: 150 }, (_, at) => at);

async function applying(url: string, services: readonly object[]) {
  const { code, out } = await run(['apply', '-', '--url', url, '--timeout', '30s'], {
    input: JSON.stringify({ services }),
  });
  return { code, lines: out.trim().split('\n') };
}

test('many entries keep their order, their outcomes and their own errors', async () => {
  const cluster = await Cluster.start({
    nodes: 1,
    env: { MANIFEST_VALIDATE_DEPENDENCIES: 'true' },
  });
  onTestFinished(() => cluster.stop());
  const registry = { url: cluster.url(0) };
  const entry = (at: number, more: object = {}) => ({
    name: `s${at}`,
    id: 'a',
    interfaces: { TCP: `192.0.2.1:${1_000 + at}` },
    ...more,
  });
  const needing = (name: string) => ({ metadata: { dependencies: [name] } });
  const services = [...numbers.map((at) => entry(at)), entry(150, needing('s149')), entry(151, needing('absent'))];
  const expected = (result: (at: number) => string) => [...numbers, 150].map(result).concat('rejected s151/a');
  expect((await applying(registry.url, services)).lines).toEqual(expected((at) => `created s${at}/a`));
  services[7] = entry(7, { version: '2.0.0' });
  expect((await applying(registry.url, services)).lines).toEqual(
    expected((at) => (at === 7 ? 'changed s7/a: version' : `unchanged s${at}/a`)),
  );
});

test("of many services of Consul's files, the first gets the id of a check", async () => {
  await using registry = await startTestRegistry();
  const check = (at: number) => ({ id: at === 90 ? 'check-89' : `check-${at}`, ttl: '1h' });
  const services = numbers.map((at) => ({
    name: 'web',
    id: `web-${at}`,
    address: '192.0.2.1',
    port: 1_000 + at,
    check: check(at),
  }));
  for (const result of ['created', 'unchanged']) {
    const { lines } = await applying(registry.url, services);
    expect(lines.map((line) => line.split(' ')[0])).toEqual(numbers.map((at) => (at === 90 ? 'rejected' : result)));
  }
});

test("unchanged services of Consul's files need no read of their own", async () => {
  await using registry = await startTestRegistry();
  const services = numbers.map((at) => ({ name: `web-${at}`, address: '192.0.2.1', port: 1_000 + at }));
  await applying(registry.url, services);
  const paths: string[] = [];
  const note = (message: unknown) => paths.push((message as { request: ClientRequest }).request.path);
  subscribe('http.client.request.start', note);
  onTestFinished(() => void unsubscribe('http.client.request.start', note));
  const { lines } = await applying(registry.url, services);
  expect(lines.map((line) => line.split(' ')[0])).toEqual(numbers.map(() => 'unchanged'));
  expect(paths).toContain('/v1/agent/batch/consul');
  expect(paths.filter((path) => path.includes('/instances'))).toEqual([]);
});

test('a batch is refused if it is no short list, or comes through a host agent', async () => {
  await using registry = await startTestRegistry();
  const statusOf = async (body: unknown, headers = {}) =>
    (await call(registry.url, 'PUT', '/v1/agent/batch/native', body, { headers })).status;
  const viaAgent = { via: '1.1 manifest-agent-1' };
  expect([await statusOf([]), await statusOf({}), await statusOf(numbers), await statusOf([], viaAgent)]).toEqual([
    200, 400, 400, 501,
  ]);
});
