import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryFiles } from '../../../../src/consensus/storage/memory-files.ts';
import { parseService } from '../../../../src/shared/consul/definitions.ts';
import { toRegistration } from '../../../../src/shared/consul/mapping.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { serveDns, startMember } from '../dns/dns-member.ts';

useVirtualTime();

const node = { Node: 'Rds', Address: '127.0.0.50', NodeMeta: { team: 'data' } };
const service = (Service: string, more: object = {}) => ({
  Node: 'rds',
  SkipNodeUpdate: true,
  Service: { Service, Port: 5432, ...more },
});
const ping = { CheckID: 'ping', Status: 'passing', Definition: { TCP: '127.0.0.50:22', Interval: '1s' } };
const host = { node: { name: 'rds', address: '127.0.0.60', meta: {}, version: '1.0.0' }, service: null, checks: [] };

async function start(files = new MemoryFiles()) {
  const machine = { isUp: true };
  const probe = async () => ({ status: machine.isUp ? 'passing' : 'critical', output: 'probed' }) as const;
  const started = await startMember(probe, files);
  const dns = await serveDns(started.member);
  let stopping: Promise<unknown> | undefined;
  const stop = async () => {
    stopping ??= Promise.all([dns.close(), started.stop()]);
    await stopping;
  };
  onTestFinished(stop);
  const send = (method: 'GET' | 'PUT', path: string, body?: object) => call(started.url, method, `/v1/${path}`, body);
  const put = async (path: string, ...bodies: object[]) => {
    for (const body of bodies) {
      const response = await send('PUT', path, body);
      expect(response.status, JSON.stringify(response.body)).toBe(200);
    }
  };
  const read = async (path: string) => (await send('GET', path)).body;
  const write = (...bodies: object[]) => put('catalog/register', ...bodies);
  return { ...started, machine, dns, stop, send, put, read, write };
}

test('a node has one address and one set of meta, in HTTP and in DNS', async () => {
  const { write, read, dns, put } = await start();
  await write(node, { ...service('db'), Address: '127.0.0.99' }, service('mail', { Address: '127.0.0.7' }));
  expect(await read('catalog/service/db?node-meta=team:data')).toMatchObject([node]);
  expect(await dns.find('rds.node.consul')).toEqual([node.Address]);

  const moved = { ...node, Address: 'db.test', NodeMeta: { rack: '1' } };
  await write(moved);
  expect(await read('catalog/service/db')).toMatchObject([{ ...moved, ServiceAddress: 'db.test' }]);
  expect(await read('catalog/service/mail')).toMatchObject([{ ...moved, ServiceAddress: '127.0.0.7' }]);
  expect(await read('catalog/nodes?node-meta=team:data')).toEqual([]);
  expect(await dns.find('rds.node.consul')).toEqual(['db.test']);
  expect(await dns.find('rds.node.consul', 'TXT')).toEqual(['rack=1']);
  expect(Object.keys(await read('catalog/services'))).toEqual(['db', 'mail']);

  await put('catalog/deregister', ...['db', 'mail'].map((ServiceID) => ({ Node: 'rds', ServiceID })));
  expect(await read('catalog/nodes')).toMatchObject([{ Node: 'Rds' }]);
  await put('catalog/deregister', { Node: 'rds' });
  expect(await dns.find('rds.node.consul')).toBe('NXDOMAIN');
});

test('a failed check of the node takes its services out, and the overview names that check', async () => {
  const { write, read, put, machine, clock, dns } = await start();
  await write(node, service('db'), { Node: 'rds', Check: ping });
  expect(await read('health/service/db?passing')).toHaveLength(1);
  machine.isUp = false;
  while ((await read('overview')).node_problems?.[0].services !== 1) await clock.advance(500);
  expect((await read('overview')).node_problems).toMatchObject([{ node: 'Rds', kind: 'check', check: 'ping' }]);
  await write(service('mail'));
  for (const name of ['db', 'mail']) expect(await dns.find(`${name}.service.consul`)).toBe('NXDOMAIN');
  expect(await read('health/state/critical')).toMatchObject([{ CheckID: 'ping', ServiceID: '' }]);
  await put('catalog/deregister', { Node: 'rds', CheckID: 'ping' });
  expect(await read('health/service/db?passing')).toHaveLength(1);
});

test('reads show the definition of a check as it was written, without its secrets', async () => {
  const { write, read } = await start();
  const shown = {
    HTTP: 'http://127.0.0.50/up',
    Method: 'POST',
    Interval: '1m30s',
    DeregisterCriticalServiceAfter: '30s',
  };
  const Definition = { ...shown, HTTP: 'http://a:secret@127.0.0.50/up', Header: { Key: ['secret'] }, Body: 'secret' };
  await write(node, { ...service('db'), Check: { CheckID: 'up', ServiceID: 'db', Definition } });
  expect((await read('health/checks/db'))[0].Definition).toEqual(shown);
  expect(JSON.stringify([await read('health/service/db'), await read('services')])).not.toContain('secret');
});

test('the drain of a node covers a later service, and outlasts a change of the node', async () => {
  const { write, member, read } = await start();
  const passing = async () =>
    [await read('health/service/db?passing'), await read('health/service/mail?passing')].flat();
  await write(node, service('db'));
  await member.registry.setNodeMaintenance({ node: 'rds', draining: true, force: true });
  await write(service('mail'), { ...node, Address: '127.0.0.51' });
  expect(await passing()).toEqual([]);
  await member.registry.setNodeMaintenance({ node: 'rds', draining: false });
  expect(await passing()).toHaveLength(2);
});

test('a service that was stored without its node joins the node, which stays up through a restart', async () => {
  const files = new MemoryFiles();
  const old = await start(files);
  const db = parseService({ Name: 'db', Port: 5432, Address: node.Address }, 'rds', '');
  const { body, compat } = toRegistration({ ...db, others: { Node: { name: 'rds', address: node.Address } } });
  await old.member.registry.compat.register(body, compat, {});
  await old.stop();

  const upgraded = await start(files);
  await upgraded.write({ ...node, Address: '127.0.0.51' });
  await upgraded.stop();

  const { read, clock } = await start(files);
  await clock.advance(60_000);
  expect(await read('catalog/service/db')).toMatchObject([
    { ...node, Address: '127.0.0.51', ServiceAddress: '127.0.0.51' },
  ]);
  expect(await read('services/manifest-agent')).toMatchObject({ status: 'up' });
  expect(await read('overview')).not.toHaveProperty('node_problems');
});

test('a host agent takes over the name of an external node, and the catalog cannot take it back', async () => {
  const { write, put, send, read } = await start();
  await write(node);
  await put('agent/hosted', host);
  expect(await send('PUT', 'catalog/register', node)).toMatchObject({ status: 400 });
  await write(service('db'));
  expect(await read('catalog/nodes')).toMatchObject([{ Address: host.node.address }]);
});

test('a host agent does not receive the external services of its node, which it would remove as strays', async () => {
  const { write, put, read } = await start();
  await write(node, service('legacy'));
  await put('agent/hosted', host, { ...host, service: { Name: 'web' } });
  expect(Object.keys(await read('agent/services?hosted=rds'))).toEqual(['web']);
});

test("an external service does not stay drained after the maintenance of its node's agent", async () => {
  const { write, put, read } = await start();
  await write(node, service('legacy'));
  await put('agent/hosted', host, { ...host, maintenance: 'kernel' }, { ...host, maintenance: null });
  expect(await read('health/service/legacy?passing')).toHaveLength(1);
});

test("a read that lists a node's maintenance does not repeat it for each service", async () => {
  const { put, read } = await start();
  const [web, db] = ['web', 'db'].map((Name) => ({ ...host, service: { Name } }));
  await put('agent/hosted', host, { ...web }, { ...db, maintenance: 'repair' }, { ...host, maintenance: 'kernel' });
  const idsIn = async (path: string) => (await read(path)).map(({ CheckID }: { CheckID: string }) => CheckID);
  expect(await idsIn('health/state/critical')).toEqual(['_node_maintenance', '_service_maintenance:db']);
  expect(await idsIn('health/node/rds')).toEqual(['_node_maintenance', 'serfHealth', '_service_maintenance:db']);
  expect(await idsIn('health/checks/web')).toEqual(['_service_maintenance:web']);
});

test('a forbidden target in a check of the node leaves no service behind', async () => {
  const { send, read, probes } = await start();
  vi.spyOn(probes, 'vet').mockResolvedValue({ refusal: 'It is outside check-only.' });
  const response = await send('PUT', 'catalog/register', { ...service('db'), ...node, Check: ping });
  expect(response).toMatchObject({ status: 400, body: expect.stringContaining('check-only') });
  expect(await read('catalog/nodes')).toEqual([]);
});

test("near puts a node first, and _agent means the caller's node", async () => {
  const { write, read } = await start();
  const names = ['a', 'b', 'c'];
  await write(...names.map((Node, at) => ({ ...service('db'), Node, Address: `127.0.0.${at + 1}` })));
  const firstNear = async (near: string) => (await read(`health/service/db?near=${near}`))[0].Node.Node;
  expect(await Promise.all([...names, '_agent'].map(firstNear))).toEqual([...names, 'a']);
});

test("an agent's service has its address as lan_ipv4, and an external one does not", async () => {
  const { write, put, read } = await start();
  const [own, wan_ipv4] = ['127.0.0.7', '127.0.0.8'].map((Address) => ({ Address, Port: 80 }));
  await put('agent/service/register', { Name: 'web', ...own, TaggedAddresses: { wan_ipv4 } });
  expect((await read('health/service/web'))[0].Service.TaggedAddresses).toEqual({ lan_ipv4: own, wan_ipv4 });
  await write(node, service('db', own));
  expect((await read('health/service/db'))[0].Service).not.toHaveProperty('TaggedAddresses');
});
