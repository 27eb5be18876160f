/** The client, the command line and MCP read the copies that `setRegion` writes into a test registry. */

import { expect, onTestFinished, test } from 'vitest';
import { ManifestClient } from '../../src/client/index.ts';
import { startTestRegistry } from '../../src/testing/index.ts';
import { run } from '../cli/command-line.ts';
import { connectAgent } from '../server/api/mcp/agent.ts';

const billing = (id: string) => ({ name: 'billing', id, version: '1.0.0', interfaces: { REST: `http://${id}` } });
const nearest = { datacenter: 'nearest' };

/** The service `billing` runs only in two other regions, of which `us` is the nearer one. */
async function abroad() {
  const registry = await startTestRegistry();
  const client = new ManifestClient(registry.url);
  onTestFinished(async () => {
    client.close();
    await registry.close();
  });
  await registry.setRegion('us', [billing('1')], { distance: 10 });
  await registry.setRegion('ap', [billing('1')]);
  return { registry, client };
}

test('lookups and waits use another region only if they ask for it', async () => {
  const { registry, client } = await abroad();
  await expect(client.getService('billing')).rejects.toMatchObject({ code: 'service_not_found' });
  expect(await client.getService('billing', nearest)).toMatchObject({ id: 'us-1', datacenter: 'us', distance: 10 });
  expect((await client.resolve(['billing'], { datacenter: 'ap' })).billing.id).toBe('ap-1');
  expect((await client.calls.getInstances('billing', nearest)).copy_age).toBeGreaterThanOrEqual(0);
  await registry.setRegion('us', []);
  expect((await client.waitFor(['billing'], nearest)).billing.id).toBe('ap-1');
  await expect(client.resolve(['billing'], { datacenter: 'us' })).rejects.toThrow('in the region us');
  await expect(client.waitFor(['billing'], { datacenter: 1 as never })).rejects.toThrow('must be a string');
});

test('a view returns to the local region, and fails over when the local instance drains', async () => {
  const { client } = await abroad();
  using view = await client.follow(nearest).ready();
  const changes = view.changes();
  const next = async () => {
    const { value } = await changes.next();
    return `${value?.type} ${value?.record.id}`;
  };
  expect(await next()).toBe('added us-1');
  await client.register({ ...billing('home'), candidate: true });
  expect([await next(), await next()]).toEqual(['removed us-1', 'added home']);
  while (!view.leader('billing')) await view.next();
  expect([view.size, view.names, view.all().length]).toEqual([1, ['billing'], 1]);
  await client.setMaintenance({ name: 'billing', id: 'home', draining: true });
  while (view.pick('billing')?.id !== 'us-1') await view.next();
  expect(view.size).toBe(1);
});

test('the command line shows the region and the age of copies, and does not change them', async () => {
  const { registry } = await abroad();
  const cli = (line: string) => run([...line.split(' '), '--url', registry.url]);
  for (const command of ['get billing', 'list', 'services']) {
    const { out, err } = await cli(`${command} --datacenter us`);
    expect(out).toMatch(command === 'services' ? /billing +up/ : /DATACENTER\nbilling +us-1 .* us\n$/);
    expect(err).toMatch(/^note: .* last in sync \d+ s ago\n$/);
  }
  expect(await cli('get billing')).toMatchObject({ code: 3, err: expect.stringContaining('add --datacenter us') });
  expect((await cli('history --datacenter all')).out).toMatch(/DATACENTER +CHANGES\n.* ap /s);
  expect((await cli('wait billing --datacenter nearest')).err).toContain('billing is up in us\n');
  expect((await cli('list billing --datacenter us --version 2')).out).toBe('');
  expect((await cli('wait billing --datacenter us --tag x --timeout 1ms')).err).toMatch(/does not match --tag\n/);
  for (const command of ['watch', 'history']) {
    expect(await cli(`${command} --datacenter nearest`)).toMatchObject({
      code: 2,
      err: expect.stringContaining('--datacenter all'),
    });
  }
  for (const write of ['drain billing us-1', 'deregister billing us-1', 'update billing us-1 --tag x']) {
    expect((await cli(write)).err).toMatch(/is a copy from the region 'us'/);
  }
  expect((await cli('list --datacenter all -o name')).out).toBe('billing/ap-1\nbilling/us-1\n');
});

test('an agent learns that another region has a service, and how old its copy is', async () => {
  const { registry } = await abroad();
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const service = 'billing';
  const other_regions = ['us', 'ap'].map((datacenter) => ({ datacenter, instances_up: 1 }));
  expect(await ask('get_service', { service })).toMatchObject({ isError: true, other_regions });
  expect(await ask('wait_for', { service, timeout_seconds: 0 })).toMatchObject({ ready: false, other_regions });
  expect((await ask('find_capability', { task: service })).region_hint).toContain('datacenter us or ap.');
  expect((await ask('why', { service })).summary).toContain('Clients find it in the regions ap and us ');
  const aged = { copy_age_seconds: expect.any(Number) };
  expect(await ask('get_service', { service, ...nearest })).toMatchObject({
    instances: [{ datacenter: 'us' }],
    ...aged,
  });
  expect(await ask('wait_for', { service, ...nearest })).toMatchObject({ ready: true, datacenter: 'us', ...aged });
  expect(await ask('list_services', { datacenter: 'ap' })).toMatchObject({ services: [{ service }], ...aged });
  expect((await ask('list_changes', { datacenter: 'ap' })).changes).toMatchObject([{ datacenter: 'ap' }]);
});

test("an agent can use the name of its own region, and receives the region's name and no false similar service", async () => {
  const { registry, client } = await abroad();
  await client.register({ ...billing('home'), name: 'shop', metadata: { dependencies: ['billing', 'ledger'] } });
  const { ask } = await connectAgent(`${registry.url}/mcp`);
  const missing = await ask('list_services', { status: 'missing' });
  expect(missing.services).toMatchObject([{ service: 'ledger' }]);
  expect.soft(await ask('list_services', { status: 'missing', datacenter: 'dc1' })).toEqual(missing);
  const shop = { service: 'shop', datacenter: 'us' };
  expect.soft((await ask('get_service', shop)).message).toContain('is registered in the region us.');
  expect.soft((await ask('get_service', { ...shop, service: 'x' })).message).toContain('registered in the region us.');
  const waited = await ask('wait_for', { ...shop, timeout_seconds: 0 });
  expect.soft(waited).not.toHaveProperty('similar_service');
  expect.soft(waited.hint).toContain('is registered in the region us.');
});

test('messages name the region', async () => {
  const { registry, client } = await abroad();
  const cli = async (line: string) => (await run([...line.split(' '), '--url', registry.url])).err;
  const rest = async (path: string) =>
    Object(await (await fetch(`${registry.url}/v1/services/${path}`)).json()).message;
  expect.soft(await rest('x?datacenter=us')).toBe("No instance of service 'x' is registered in the region us.");
  expect
    .soft(await rest('x?datacenter=us&version=2'))
    .toMatch(/in the region us that meets the conditions on version\.$/);
  expect.soft(await rest('x/y?datacenter=us')).toContain('in the region us');
  expect.soft(await cli('get billing --datacenter mars')).not.toContain('--url');
  const waited = await cli('wait billing --datacenter mars --timeout 1ms');
  expect.soft(waited).toMatch(/error: not up after 1ms: billing\n.*no copy of the region 'mars'/);
  expect.soft(await cli('wait x --datacenter us --timeout 1ms')).toContain('not up in the region us after');
  await client.register(billing('home'));
  expect.soft(waited).toContain("warning: This cluster has no copy of the region 'mars'");
  expect.soft(await cli('drain billing home')).toContain('readers of the nearest region move to us');
});
