import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { expect, onTestFinished, test } from 'vitest';
import { call } from '../../../harness/rest.ts';
import { keepLooking, until } from '../site.ts';
import { LoopbackHost, startMember } from './hosts.ts';

const count = 1_000;

async function listen(): Promise<number> {
  const server = createServer((socket) => socket.destroy());
  await once(server.listen(0, '127.0.0.1'), 'listening');
  onTestFinished(() => void server.close());
  return (server.address() as AddressInfo).port;
}

test('a reload that gives a check to 1,000 services takes none of them out of ?passing', async () => {
  const cluster = await startMember();
  const host = await LoopbackHost.start(cluster, 1);
  const read = async (path: string) => (await call(cluster.url(0), 'GET', path, undefined, { timeoutMs: 60_000 })).body;
  const register = async (ID: string) => {
    const service = { ID, Name: 'web', Address: '127.0.0.1', Port: await listen() };
    const { status } = await call(host.url, 'PUT', '/v1/agent/service/register', service, { timeoutMs: 60_000 });
    expect(status).toBe(200);
  };
  for (let first = 0; first < count; first += 50)
    await Promise.all(Array.from({ length: 50 }, (_, at) => register(`web-${first + at}`)));
  const passing = async (): Promise<{ Checks: { CheckID: string; Output: string }[] }[]> =>
    read('/v1/health/service/web?passing');
  await until('all services to pass', async () => (await passing()).length === count);

  const looks = keepLooking(async () => {
    const entries = await passing();
    const checks = entries.flatMap(({ Checks }) => Checks);
    const probed = checks.filter(({ CheckID, Output }) => CheckID.startsWith('service_defaults:') && Output !== '');
    return { passing: entries.length, probed: probed.length };
  });
  const entry = { name: '*', check: { type: 'tcp', interval: '2s' }, one_id_per_address: true };
  host.write('consul.d/defaults.json', JSON.stringify({ service_defaults: [entry] }));
  expect((await call(host.url, 'PUT', '/v1/agent/reload', undefined, { timeoutMs: 60_000 })).status).toBe(200);
  await until('all checks to have a result', () => looks.results.at(-1)?.probed === count);
  // The heartbeats must also have found the new leases.
  await looks.more(150);
  await looks.stop();
  expect(new Set(looks.results.map((look) => look.passing))).toEqual(new Set([count]));

  // The history also has the states that lasted too briefly for a read.
  const { changes } = await read('/v1/history?service=web&limit=1000&type=status&type=deregistered&type=expired');
  expect(changes).toEqual([]);
});
