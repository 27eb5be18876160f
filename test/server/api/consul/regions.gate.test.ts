import { expect, onTestFinished, test, vi } from 'vitest';
import { Watching } from '../../../../src/member/service/watching.ts';
import type { CompatOptions } from '../../../../src/server/api/api-options.ts';
import { datacentersOf } from '../../../../src/server/api/consul/regions.ts';
import { patienceMs } from '../../../harness/wait-for.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startWithRegions } from '../dns/region-member.ts';

useVirtualTime();

interface HealthEntry {
  readonly Node: { readonly ID: string; readonly Datacenter: string };
}

async function start() {
  const running = await startWithRegions();
  await running.register('billing', 'a', '10.0.0.1:80');
  await running.copy('us', 'billing', 'a', '10.0.0.1:80', { metadata: { tags: ['blue'] } });
  await running.copy('asia', 'billing', 'a', '10.2.0.1:80');
  await running.copy('asia', 'search', 'a', '10.2.0.2:80');
  const get = async (path: string) => {
    const response = await fetch(`${running.url}/v1/${path}`);
    const { status, headers } = response;
    const body = response.ok ? JSON.parse(await response.text()) : await response.text();
    return { status, body, index: headers.get('x-consul-index'), ageMs: Number(headers.get('x-consul-lastcontact')) };
  };
  const regionsOf = (entries: readonly HealthEntry[]) => entries.map(({ Node }) => Node.Datacenter);
  const regions = async (query: string) => regionsOf((await get(`health/service/billing?${query}`)).body);
  return { ...running, get, regions, regionsOf };
}

test('dc selects the regions of health and catalog reads', async () => {
  const { get, regions, member } = await start();
  const renamed = { datacenter: 'asia', service: member.registry.compat } as CompatOptions;
  expect(datacentersOf(renamed)).toEqual(['asia', 'us']);
  expect((await get('catalog/datacenters')).body).toEqual(['dc1', 'us', 'asia']);
  for (const query of ['', 'dc=dc1', 'dc=nearest']) expect(await regions(query)).toEqual(['dc1']);
  for (const query of ['dc=us', 'dc=nearest&tag=blue', 'dc=nearest&filter=blue in Service.Tags'])
    expect(await regions(query)).toEqual(['us']);
  expect(await regions('dc=all')).toEqual(['dc1', 'asia', 'us']);
  expect((await get('catalog/services')).body).toEqual({ billing: [] });
  expect((await get('catalog/services?dc=us')).body).toEqual({ billing: ['blue'] });
  expect((await get('catalog/services?dc=nearest')).body).toEqual({ billing: [], search: [] });
  expect((await get('catalog/service/search?dc=nearest')).body).toMatchObject([{ Datacenter: 'asia' }]);
  const nodes: HealthEntry['Node'][] = (await get('catalog/nodes?dc=all')).body;
  expect(new Set(nodes.map(({ ID }) => ID)).size).toBe(4);
});

test('an unknown region is an error at once, and keys and sessions have no other region', async () => {
  const { get } = await start();
  const { index } = await get('health/state/any');
  expect(await get(`health/state/any?dc=mars&index=${index}`)).toMatchObject({
    status: 500,
    body: expect.stringMatching(/^No path to datacenter.*us, asia/),
  });
  for (const path of ['kv/a?dc=us', 'session/list?dc=nearest', 'query/billing/execute?dc=mars'])
    expect((await get(path)).status).toBe(500);
});

test('X-Consul-LastContact has the age of the copy', async () => {
  const { get, clock } = await start();
  await clock.advance(5_000);
  for (const path of ['billing?dc=us', 'absent?dc=us', 'search?dc=nearest'])
    expect((await get(`health/service/${path}`)).ageMs).toBeGreaterThanOrEqual(3_000);
  expect((await get('health/service/billing?dc=nearest')).ageMs).toBe(0);
});

test('a change of a copy ends the blocking queries of its region, and leaves the local index alone', async () => {
  const { get, copy } = await start();
  const local = await get('health/service/billing');
  const paths = ['health/service/billing?dc=us', 'health/service/search?dc=nearest', 'catalog/services?dc=us'];
  const before = await Promise.all(paths.map(get));
  const waits = vi.spyOn(Watching.prototype, 'longPoll');
  onTestFinished(() => waits.mockRestore());
  const blocked = Promise.all(paths.map((path, at) => get(`${path}&index=${before[at]?.index}`)));
  await vi.waitFor(() => expect(waits).toHaveBeenCalledTimes(paths.length), patienceMs);
  await copy('us', 'search', 'b', '10.1.0.3:80');
  await copy('us', 'billing', 'b', '10.1.0.2:80');
  for (const [at, { body, index }] of (await blocked).entries()) {
    expect(body).not.toEqual(before[at]?.body);
    expect(Number(index)).toBeGreaterThan(Number(before[at]?.index));
  }
  expect(await get('health/service/billing')).toEqual(local);
});

test('the name of a service is a prepared query that fails over', async () => {
  const { get, member, copy, regionsOf } = await start();
  const execute = async (query = '') => {
    const { Nodes, Datacenter, Failovers } = (await get(`query/billing/execute?${query}`)).body;
    return [Datacenter, Failovers, regionsOf(Nodes)];
  };
  expect(await execute()).toEqual(['dc1', 0, ['dc1']]);
  expect(await execute('dc=asia')).toEqual(['asia', 0, ['asia']]);
  await member.registry.deregister({ name: 'billing', id: 'a' });
  expect(await execute('dc=dc1')).toEqual(['us', 1, ['us']]);
  await copy('us', 'billing', 'a', '10.0.0.1:80', { draining: true });
  await copy('asia', 'billing', 'b', '10.2.0.3:80');
  expect(await execute()).toEqual(['asia', 2, ['asia', 'asia']]);
  expect(await execute('limit=1')).toEqual(['asia', 2, ['asia']]);
  expect((await get('query/billing/execute?limit=x')).status).toBe(400);
  expect(await get('query/absent/execute')).toMatchObject({
    status: 404,
    body: expect.stringMatching(/^Query not found/),
  });
  expect((await get('query/staging.billing/execute')).body).toMatchObject({ Service: 'billing', Nodes: [] });
});

test('the query of a service whose only instance has left has an empty result', async () => {
  const { get, register, member } = await start();
  await register('mailer', 'a', '10.0.0.2:80');
  await member.registry.deregister({ name: 'mailer', id: 'a' });
  expect(await get('query/mailer/execute')).toMatchObject({ status: 200, body: { Nodes: [] } });
});

test('a query reveals no service in an environment that it does not name', async () => {
  const { get, member } = await start();
  const [interfaces, metadata] = [{ REST: 'http://10.0.0.2:80' }, { environment: 'staging-east' }];
  await member.registry.register({ name: 'mailer', id: 'a', version: '1.0.0', interfaces, metadata });
  await member.registry.deregister({ name: 'mailer', id: 'a' });
  expect((await get('query/mailer/execute')).status).toBe(404);
  expect(await get('query/staging-east.mailer/execute')).toMatchObject({ status: 200, body: { Nodes: [] } });
});

test.each(['status/leader', 'status/peers', 'operator/raft/configuration', 'operator/autopilot/health'])(
  '%s fails only for a datacenter that does not include this cluster',
  async (path) => {
    const { get } = await start();
    const names = ['dc1', 'local', 'nearest', 'all', 'us', 'unknown'];
    const statuses = await Promise.all(names.map(async (dc) => (await get(`${path}?dc=${dc}`)).status));
    expect(statuses).toEqual([200, 200, 200, 200, 500, 500]);
  },
);
