import { expect, onTestFinished, test } from 'vitest';
import { nodeCriticalSeconds } from '../../../../../src/shared/model/nodes/node-times.ts';
import { useVirtualTime } from '../../../../virtual-time.ts';
import { startMember } from '../../dns/dns-member.ts';
import { ask, hosting, succeed } from './hosts.ts';

useVirtualTime();

async function start() {
  const started = await startMember();
  onTestFinished(started.stop);
  const pass = async (seconds: number) => {
    for (let second = 0; second <= seconds; second++) await started.clock.advance(1_000);
  };
  return { ...started, pass };
}

test.each([
  ['node-1', ''],
  ['192.0.2.5', '?agent=192.0.2.5'],
])('the removal of %s waits for the passing services of clients without an agent', async (node, query) => {
  const { url, putToConsul, pass } = await start();
  await putToConsul(`service/register${query}`, { Name: 'web', Port: 1, Check: { TTL: '5s', Status: 'passing' } });
  await putToConsul(`service/register${query}`, { Name: 'unchecked', Port: 2 });
  const { status, text } = await ask(url, undefined, ['DELETE', `/nodes/${node}`]);
  expect(status).toBe(400);
  for (const name of ['web', 'unchecked']) {
    expect(text).toContain(`instance ${name}/`);
    expect(await succeed(url, undefined, ['GET', `/health/service/${name}?passing`])).toHaveLength(1);
  }
  await putToConsul(`service/deregister/unchecked${query}`);
  expect((await ask(url, undefined, ['DELETE', `/nodes/${node}`])).status).toBe(400);
  await pass(7);
  await succeed(url, undefined, ['DELETE', `/nodes/${node}`]);
  expect(await succeed(url, undefined, ['GET', '/health/service/web'])).toEqual([]);
});

test('force-leave keeps the programs that have outlived the agent of their node', async () => {
  const { url, member, register, pass } = await start();
  const metadata = { manifest_owner_node: 'db' };
  for (const service of [null, { Name: 'pg', Port: 80 }]) await succeed(url, undefined, hosting('db', service));
  const ttl = { heartbeat_interval: 2, unhealthy_after: 6, remove_after: 600 };
  await register('pg', 'dead', '127.0.0.1:81', { metadata, permanent: false, ttl });
  await pass(nodeCriticalSeconds);
  for (const id of ['drained', 'running']) await register('pg', id, `${id}:82`, { metadata, permanent: false });
  await succeed(url, undefined, ['PATCH', '/services/pg/drained/maintenance', { draining: true }]);
  await succeed(url, undefined, ['PUT', '/agent/force-leave/db']);
  const { value } = await member.registry.getInstances('pg', {});
  expect(value.map(({ id }) => id).sort()).toEqual(['drained', 'running']);
});
