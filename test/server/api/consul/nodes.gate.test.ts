import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryFiles } from '../../../../src/consensus/storage/memory-files.ts';
import { toHostedRegistration } from '../../../../src/shared/consul/hosted-registration.ts';
import type { HostedCheck, HostedInstance, HostedResult } from '../../../../src/shared/model/nodes/hosted.ts';
import { nodeOfRecord } from '../../../../src/shared/model/nodes/node-records.ts';
import { lockReadsFailSeconds, nodeHeartbeatSeconds } from '../../../../src/shared/model/nodes/node-times.ts';
import { agentService, nodeNameOf } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { adminToken, startSecured } from '../../security/secured.ts';
import { serveDns, startMember } from '../dns/dns-member.ts';
import { sendRaw } from './key-requests.ts';

useVirtualTime();

const node = { name: 'Db-1', address: '10.0.0.7', meta: { rack: 'a' }, version: '0.3.0' };
const own: HostedInstance = { node, service: null, checks: [], maintenance: null };

function checkOf(id: string, more: Partial<HostedCheck> = {}): HostedCheck {
  return { id, name: id, notes: '', kind: 'script', status: 'passing', output: '', of_node: false, ...more };
}

const disk = checkOf('disk', { of_node: true });
const pg = { service: { Name: 'pg', Port: 5432 }, checks: [checkOf('service:pg', { output: 'ok' }), disk] };

async function started(files = new MemoryFiles(), flags: Record<string, string> = {}) {
  const running = await startMember(undefined, files, flags);
  let stopping: Promise<void> | undefined;
  const stop = () => {
    stopping ??= running.stop();
    return stopping;
  };
  onTestFinished(stop);
  const { registry } = running.member;
  const send = (method: string, path: string, body?: object) =>
    sendRaw(running.url, method, path, body ? JSON.stringify(body) : '');
  const read = async (path: string) => JSON.parse((await send('GET', path)).text);
  const put = (more: object = {}) => send('PUT', 'agent/hosted', { ...own, ...more });
  return {
    ...running,
    registry,
    stop,
    send,
    read,
    put,
    async host(more: Partial<HostedInstance> = {}): Promise<HostedResult> {
      const { status, text } = await put(more);
      expect(status, text).toBe(200);
      return JSON.parse(text);
    },
    async record(name: string) {
      return (await registry.getInstances(name, {})).value[0];
    },
    async statuses(path: string): Promise<string[]> {
      return (await read(path)).map((check: Record<string, string>) => `${check.CheckID} ${check.Status}`);
    },
  };
}

test('an unchanged instance writes nothing, and a new result keeps the lease', async () => {
  const { host, record, registry, member } = await started();
  await host({ checks: [disk] });
  const first = await host(pg);
  const listed = await record('pg');
  expect(listed && nodeNameOf(listed)).toBe('Db-1');
  expect(listed).toMatchObject({
    status: 'up',
    interfaces: { TCP: '10.0.0.7:5432' },
    checks: [{ id: 'serfHealth', type: 'ttl' }, { type: 'reported', output: 'ok' }, { id: 'disk' }],
  });
  const { commitIndex } = member.status();
  expect(await host(pg)).toEqual(first);
  expect(member.status().commitIndex).toBe(commitIndex);
  expect(await host({ ...pg, checks: [checkOf('service:pg', { status: 'critical' }), disk] })).toEqual(first);
  await registry.heartbeats([first]);
  expect((await record('pg'))?.status).toBe('unhealthy');
  const ofNode = await record(agentService);
  expect(ofNode && nodeOfRecord(ofNode)).toEqual({ ...node, status: 'up', isSilent: false, maintenance: false });
});

test("Consul's reads and DNS show the node, and not the service of the agents", async () => {
  const { host, read, statuses, member } = await started();
  await host({ checks: [disk] });
  const Meta = { 'consul-network-segment': '', rack: 'a' };
  const Node = { Node: 'Db-1', Address: '10.0.0.7', Meta, TaggedAddresses: { lan_ipv4: '10.0.0.7' } };
  expect(await read('catalog/nodes')).toMatchObject([Node]);
  expect((await read('catalog/node/db-1')).Services).toEqual({});
  await host(pg);
  const Checks = [{ CheckID: 'disk', ServiceID: '' }, { CheckID: 'serfHealth' }, { ServiceID: 'pg', Type: 'script' }];
  expect(await read('health/service/pg?node-meta=rack:a')).toMatchObject([{ Node, Checks }]);
  expect(await read('catalog/nodes?node-meta=rack:b')).toEqual([]);
  expect(await read('catalog/node-services/db-1')).toMatchObject({ Node, Services: [{ ID: 'pg' }] });
  expect(await read('catalog/node-services/absent')).toEqual({ Node: null, Services: null });
  for (const path of ['health/node/db-1', 'health/state/any'])
    expect(await statuses(path)).toEqual(['disk passing', 'serfHealth passing', 'service:pg passing']);
  expect(await statuses('health/checks/pg')).toEqual(['service:pg passing']);
  expect(await read('catalog/services')).toEqual({ pg: [] });
  expect(await read(`health/service/${agentService}`)).toEqual([]);
  expect(Object.keys(await read('agent/services?hosted=Db-1'))).toEqual(['pg']);
  const members = [{ Tags: { role: 'consul' } }, { Name: 'Db-1', Addr: '10.0.0.7', Status: 1, Tags: { role: 'node' } }];
  expect(await read('agent/members')).toMatchObject(members);
  const dns = await serveDns(member);
  onTestFinished(() => dns.close());
  expect(await dns.find('db-1.node.dc1.consul')).toEqual(['10.0.0.7']);
  expect(await dns.find('db-1.node.consul', 'TXT')).toEqual(['rack=a']);
  expect(await dns.find('pg.service.consul', 'SRV')).toEqual(['25600 5432 Db-1.node.dc1.consul']);
  expect(await dns.find('db-2.node.consul')).toBe('NXDOMAIN');
  expect(await dns.find(`${agentService}.service.consul`)).toBe('NXDOMAIN');
  await host({ ...pg, checks: [{ ...disk, status: 'critical' }] });
  for (const path of ['health/service/pg?passing', 'query/pg/execute'])
    expect(JSON.stringify(await read(path))).not.toContain('5432');
});

test('a refusal whose time has a fraction of a millisecond is explained', async () => {
  const { host, read } = await started();
  await host({ refused: [{ name: 'pg', of_token: true, since_ms: 1_000.5 }] });
  expect((await read(`why/${agentService}`)).summary).toContain('since 1970-01-01T00:00:01Z');
});

test('a silent node loses its traffic, its default sessions and its name, but not before its agent fails its reads', async () => {
  const { host, put, send, read, registry, clock } = await started();
  const create = () => send('PUT', 'session/create?hosted=Db-1');
  expect((await create()).status).toBe(500);
  const instances = [await host(), await host(pg)];
  const { ID } = JSON.parse((await create()).text);
  const session = { Node: 'Db-1', NodeChecks: ['serfHealth'], ServiceChecks: null };
  // A new release of the agent gives its instance a new lease.
  instances[0] = await host({ node: { ...node, version: '0.4.0' } });
  for (let round = 0; round < 6; round++) {
    await clock.advance(1_000 * nodeHeartbeatSeconds);
    expect(await registry.heartbeats(instances)).toEqual({ renewed: 2, failed: [] });
  }
  await clock.advance(1_000 * (nodeHeartbeatSeconds + lockReadsFailSeconds));
  expect(await read(`session/info/${ID}`)).toMatchObject([session]);
  const clone = { node: { ...node, name: 'db-1', address: '10.0.0.8' } };
  for (const more of [clone, { ...clone, ...pg }])
    expect(await put(more)).toMatchObject({ status: 409, text: expect.stringMatching(/10\.0\.0\.7.*10\.0\.0\.8/) });
  await clock.advance(3_000);
  expect(await read(`session/info/${ID}`)).toEqual([]);
  expect(await read('health/service/pg?passing')).toEqual([]);
  expect((await read('agent/members'))[1].Status).toBe(4);
  await host(clone);
  expect(await read('catalog/nodes')).toMatchObject([{ Address: '10.0.0.8' }]);
  expect((await registry.heartbeats(instances.slice(0, 1))).failed).toMatchObject([{ error: 'lease_mismatch' }]);
});

test.each([
  ['free', null],
  ['free', 'repair'],
  ['silent', null],
])('only one of two simultaneous claims gets a %s name (maintenance: %s)', async (state, maintenance) => {
  const { host, put, read, registry, clock } = await started();
  if (state === 'silent') {
    await host({ claim: { id: 'gone' } });
    await clock.advance(60_000);
  }
  // Both requests have read the holder of the name before either of them writes.
  const registerHosted = registry.compat.registerHosted.bind(registry.compat);
  const writes = vi.spyOn(registry.compat, 'registerHosted').mockImplementation(async (...write) => {
    await vi.waitUntil(() => writes.mock.calls.length >= 2, 10_000);
    return registerHosted(...write);
  });
  const rivals = [8, 9].map((at) => ({
    node: { ...node, address: `10.0.0.${at}` },
    claim: { id: `boot${at}` },
    maintenance,
  }));
  const responses = await Promise.all(rivals.map(put));
  expect(responses.map(({ status }) => status).sort()).toEqual([200, 409]);
  const winner = rivals[responses.findIndex(({ status }) => status === 200)];
  expect(responses.find(({ status }) => status === 409)?.text).toContain(
    `belongs to the agent at ${winner?.node.address}`,
  );
  expect(await read('catalog/nodes')).toMatchObject([{ Address: winner?.node.address }]);
  await host({ claim: { id: 'nextBoot', previous: winner?.claim.id } });
});

test('an instance is never up while one check recovers and another fails in one request', async () => {
  const { host, read } = await started();
  await host({ ...pg, checks: [checkOf('a', { status: 'critical' }), checkOf('b')] });
  await host({ ...pg, checks: [checkOf('a'), checkOf('b', { status: 'critical' })] });
  const history = JSON.stringify(await read('history?service=pg'));
  expect(history).toContain('"unhealthy"');
  expect(history).not.toContain('"up"');
});

test('an update of what an agent owns is refused, and the agent repairs stored metadata that differs', async () => {
  const { host, record, registry } = await started();
  const Meta = { min_up: '1', environment: 'staging', dependencies: 'b,a,b', owner: ' x ' };
  const guarded = { ...own, service: { ...pg.service, Tags: ['B', 'a=1', 'B'], Meta } };
  const stored = toHostedRegistration(guarded);
  await registry.compat.registerHosted({ ...stored, body: { ...stored.body, metadata: {} } }, {});
  const repaired = await host(guarded);
  for (const { name, id } of [await host(), repaired])
    await expect(registry.update({ name, id, metadata: { min_up: null } })).rejects.toThrow('host agent');
  expect(Number((await record('pg'))?.metadata.min_up)).toBe(1);
  expect(await host(guarded)).toEqual(repaired);
});

test('the overview names a removed instance by its node', async () => {
  const { host, read, registry, register } = await started();
  await register('shop', 'shop-1', '127.0.0.1:80', { metadata: { dependencies: ['pg'] } });
  const service = { ...pg.service, Meta: { min_up: '1' } };
  const { name, id } = await host({ service });
  const last = await host({ service, node: { ...node, name: 'db-2' } });
  await registry.setMaintenance({ name, id, draining: true });
  await registry.deregister({ name, id });
  expect((await read('overview')).minimum_notes[0].text).toContain('until pg on Db-1 returns');
  await registry.deregister({ name, id: last.id });
  await expect
    .poll(async () => (await read('overview')).problems)
    .toMatchObject([{ last_seen: { id: last.id, label: 'pg on db-2' } }]);
});

test('a session ends with a check of the node or of a service that it names', async () => {
  const { host, send, read } = await started();
  await host({ checks: [disk] });
  await host(pg);
  for (const check of ['disk', 'service:pg'])
    await send('PUT', 'session/create?hosted=Db-1', { Name: check, Checks: [check] });
  await host({ checks: [{ ...disk, status: 'critical' }] });
  expect(await read('session/list')).toMatchObject([{ Name: 'service:pg' }]);
  await host({ ...pg, checks: [] });
  expect(await read('session/list')).toEqual([]);
});

test('after a restart of the cluster, a heartbeat renews the lease and asks the agent for its results', async () => {
  const files = new MemoryFiles();
  const before = await started(files);
  const instances = [await before.host(), await before.host(pg)];
  await before.send('PUT', 'session/create?hosted=Db-1');
  await before.stop();
  const { registry, host, record, read, clock } = await started(files);
  expect(await record('pg')).toMatchObject({ status: 'unknown', presumed: 'up' });
  await clock.advance(10_000);
  const { failed } = await registry.heartbeats(instances);
  expect(failed.map(({ error }) => error)).toEqual(['service_not_found', 'service_not_found']);
  await clock.advance(10_000);
  expect(await read('health/service/pg?passing')).toHaveLength(1);
  expect(await read('session/list')).toHaveLength(1);
  expect(await host(pg)).toEqual(instances[1]);
  expect((await record('pg'))?.status).toBe('up');
  expect((await registry.heartbeats(instances)).failed).toEqual([]);
});

test('the maintenance of an agent never ends the drain of an operator', async () => {
  const { host, record, registry, statuses } = await started();
  await host({ maintenance: 'reboot' });
  expect(await statuses('health/node/db-1')).toEqual(['_node_maintenance critical', 'serfHealth passing']);
  const { name, id } = await host({ ...pg, maintenance: 'reboot' });
  const { changes } = (await registry.history({ services: ['pg'] })).value;
  expect(changes.filter(({ record }) => record.status === 'up' && !record.draining)).toEqual([]);
  const steps = {
    begin: () => host({ ...pg, maintenance: 'reboot' }),
    end: () => host(pg),
    drain: () => registry.setMaintenance({ name, id, draining: true }),
    undrain: () => registry.setMaintenance({ name, id, draining: false }),
  };
  const after = async (...names: (keyof typeof steps)[]) => {
    for (const step of names) await steps[step]();
    const { draining = false, maintenance = false } = (await record('pg')) ?? {};
    return [draining, maintenance];
  };
  expect(await after('end')).toEqual([false, false]);
  expect(await after('drain', 'begin')).toEqual([true, true]);
  expect(await after('end')).toEqual([true, false]);
  expect(await after('undrain', 'begin', 'drain', 'end')).toEqual([true, false]);
});

test('a wrong request names its field, and other writes cannot change what an agent owns', async () => {
  const { host, put, send, registry } = await started();
  const many = (length: number) => Array.from({ length }, (_, at) => checkOf(`c${at}`));
  for (const [more, text] of [
    [{ node: { ...node, name: 'a b' } }, 'node.name must'],
    [{ node: { ...node, name: 'localhost' } }, 'node.name must'],
    [{ node: { ...node, address: 'db' } }, 'node.address must'],
    [{ checks: [checkOf('serfHealth')] }, 'checks.0.id must'],
    [{ checks: [disk, disk] }, 'checks must'],
    [{ checks: many(32) }, 'at most 31 checks'],
    [{ service: { Name: 'Manifest_Agent' } }, 'stands for the nodes'],
  ] as const)
    expect(await put(more)).toMatchObject({ status: 400, text: expect.stringContaining(text) });
  await host({ ...pg, checks: many(31) });
  const replaced = await send('PUT', 'agent/service/register?hosted=Db-1', pg.service);
  expect(replaced).toMatchObject({ status: 400, text: expect.stringContaining('host agent of Db-1') });
  const native = { name: 'a', version: '1.0.0', interfaces: { CLI: 'a' }, checks: [{ type: 'reported' }] };
  await expect(registry.register(native)).rejects.toMatchObject({ field: 'checks.0.type' });
});

test('a token changes only the services, the nodes and the environments for which it has the right', async () => {
  const secured = await startSecured();
  onTestFinished(() => secured.stop());
  const put = async (token: string, more: object = {}) =>
    (await secured.ask(token, 'PUT', '/v1/agent/hosted', { ...own, ...more })).status;
  const ofHost = await secured.create('db-1', { write: [agentService, 'pg'] });
  const ofWeb = await secured.create('web', { write: ['web'] });
  const ofStaging = await secured.create('staging', { write: ['*'], environments: ['staging'] });
  expect([await put(ofHost), await put(ofHost, pg)]).toEqual([200, 200]);
  const inStaging = { ...node, meta: { environment: 'staging' } };
  for (const [token, more] of [
    [ofWeb, {}],
    [ofWeb, pg],
    [ofWeb, { service: { Name: 'web', ID: 'pg' } }],
    [ofStaging, {}],
    [ofStaging, { node: inStaging }],
    [ofStaging, { service: { Name: 'pg', Meta: inStaging.meta } }],
  ] as const)
    expect(await put(token, more)).toBe(403);
  expect(await put(ofStaging, { node: { ...inStaging, name: 'db-2' } })).toBe(200);
  const claims = { node: { ...node, meta: { rack: 'b' } }, checks: [{ ...disk, status: 'critical' }] };
  expect(await put(ofWeb, { service: { Name: 'web' }, ...claims })).toBe(200);
  // The node's own instance is now the youngest of the node.
  expect(await put(ofHost, { node: { ...node, version: '0.4.0' } })).toBe(200);
  const read = async (path: string) => (await secured.ask(adminToken, 'GET', `/v1/${path}`)).body;
  expect((await read('catalog/node/db-1')).Node.Meta.rack).toBe('a');
  expect(await read('health/state/critical')).toEqual([]);
});

test('a host agent has its own ids, although the ids of other clients are unique in the cluster', async () => {
  const secured = await startSecured({ 'consul-ids': 'cluster' });
  onTestFinished(() => secured.stop());
  const ask = (method: string, path: string, body?: object) => secured.ask(adminToken, method, `/v1/${path}`, body);
  const idsOf = async (query: string) => Object.keys((await ask('GET', `agent/services${query}`)).body);
  await ask('PUT', 'agent/service/register?agent=10.0.0.9', { Name: 'web' });
  expect(await idsOf('?hosted=Db-1')).toEqual([]);
  await ask('PUT', 'agent/hosted', { ...own, ...pg });
  expect([await idsOf(''), await idsOf('?hosted=Db-1')]).toEqual([['web'], ['pg']]);
  // Programs that name a machine with ?agent keep the ids of the whole cluster.
  expect(await idsOf('?agent=db-1')).toEqual(['web']);
  await ask('PUT', 'agent/service/deregister/pg?hosted=Db-1');
  expect(await idsOf('?hosted=Db-1')).toEqual([]);
  expect((await ask('PUT', 'agent/hosted', { ...own, node: { ...node, name: node.address } })).status).toBe(400);
});

test("a watch has no details of Consul's API for a node, which a sync of 0.2.0 would fail to copy", async () => {
  const { host, registry } = await started();
  await host();
  await host(pg);
  const ids: Record<string, string | undefined> = {};
  for await (const event of registry.watch({ services: [agentService, 'pg'], initial: true, consul: true })) {
    if (event.type !== 'current') break;
    ids[event.record.name] = event.record.consul?.id;
  }
  expect(ids).toStrictEqual({ [agentService]: undefined, pg: 'pg' });
});
