/**
 * This file has the kinds of load. One call of a function is a round: it uses new names, checks the responses, and
 * removes what it has created, so the number of live things stays bounded.
 */
import assert from 'node:assert/strict';
import { randomBytes, randomUUID } from 'node:crypto';
import { setTimeout } from 'node:timers/promises';
import { briefServices, failingCalls } from './call-loads.ts';
import { agentLookups, agentServices, containers, drains, externalNodes, livingHosts, nodes } from './host-loads.ts';
import { dnsOverTcp, dnsOverUdp, grpcWatches, longPolls, restWatches, xdsStreams } from './socket-loads.ts';
import { anyOf, asAdmin, bearer, eventually, fresh, newInstance, pathOf, send, type World } from './world.ts';

export interface Load {
  /** How many rounds begin in a second. */
  readonly perSecond: number;
  readonly run: (world: World) => Promise<void>;
}

/** The rates of the lookups, DNS, keys, tokens and brief services are chosen to fill stores whose limits no option lowers. */
export const loads: readonly Load[] = [
  { perSecond: 0.25, run: restInstances },
  { perSecond: 0.25, run: gatewayInstances },
  { perSecond: 0.25, run: grpcInstances },
  { perSecond: 1, run: expiries },
  { perSecond: 0.1, run: regions },
  { perSecond: 4, run: lookups },
  { perSecond: 4, run: consulLookups },
  { perSecond: 1.25, run: gatewayLookups },
  { perSecond: 0.25, run: grpcLookups },
  { perSecond: 0.1, run: restWatches },
  { perSecond: 0.1, run: grpcWatches },
  { perSecond: 0.1, run: longPolls },
  { perSecond: 0.1, run: history },
  { perSecond: 0.1, run: views },
  { perSecond: 0.1, run: checks },
  { perSecond: 1, run: dnsOverUdp },
  { perSecond: 0.25, run: dnsOverTcp },
  { perSecond: 0.1, run: consulServices },
  { perSecond: 0.125, run: consulKeys },
  { perSecond: 0.1, run: locks },
  { perSecond: 0.1, run: candidates },
  { perSecond: 0.1, run: xdsStreams },
  { perSecond: 0.1, run: mcp },
  { perSecond: 0.5, run: tokens },
  { perSecond: 0.1, run: sources },
  { perSecond: 0.1, run: metrics },
  { perSecond: 0.25, run: nodes },
  { perSecond: 0.25, run: livingHosts },
  { perSecond: 0.1, run: externalNodes },
  { perSecond: 0.25, run: drains },
  { perSecond: 0.5, run: containers },
  { perSecond: 0.1, run: agentServices },
  { perSecond: 1, run: agentLookups },
  { perSecond: 1 / 3, run: briefServices },
  { perSecond: 0.05, run: failingCalls },
];

async function lifeOverRest(url: string, world: World): Promise<void> {
  const instance = newInstance(world.present.name);
  const path = pathOf(instance);
  await send(url, 'POST /v1/services', instance, { headers: { 'idempotency-key': fresh('write') } });
  await send(url, `PUT ${path}/heartbeat`);
  await send(url, `PATCH ${path}`, { version: `2.0.0-${fresh('build')}`, metadata: { tags: [fresh('tag')] } });
  await send(url, `PATCH ${path}/maintenance`, { draining: true, reason: fresh('reason') });
  await send(url, `DELETE ${path}?reason=${fresh('reason')}`);
}

function restInstances(world: World): Promise<void> {
  return lifeOverRest(world.member, world);
}

function gatewayInstances(world: World): Promise<void> {
  return lifeOverRest(world.addresses.gateway, world);
}

async function grpcInstances(world: World): Promise<void> {
  const client = anyOf(world.clients);
  const instance = newInstance(world.present.name);
  const key = { name: instance.name, id: instance.id };
  await client.registerQuietly(instance);
  await client.heartbeat(key);
  await client.update({ ...key, metadata: { tags: [fresh('tag')] } });
  await client.setMaintenance({ ...key, draining: true });
  await client.deregister({ ...key, reason: fresh('reason') });
}

async function expiries(world: World): Promise<void> {
  const instance = newInstance();
  await send(world.memberOrGateway, 'POST /v1/services', instance);
  // DNS and xDS read the member's own state, so the other loads get the instance when all members have it.
  await setTimeout(2_000);
  world.present = instance;
  await setTimeout(1_000 * (instance.ttl.remove_after - 1));
  await eventually('an expiry', () => send(world.member, `GET ${pathOf(instance)}`, undefined, { status: 404 }));
  await send(world.member, `PUT ${pathOf(instance)}/heartbeat`, undefined, { status: 410 });
}

async function regions(world: World): Promise<void> {
  const { abroad } = world.addresses;
  const [instance, atHome] = [newInstance(), world.present];
  await send(abroad, 'POST /v1/services', instance);
  await eventually('a copy at home', () =>
    send(world.memberOrGateway, `GET /v1/services/${instance.name}?datacenter=abroad`),
  );
  await eventually('a copy abroad', () => send(abroad, `GET /v1/services/${atHome.name}?datacenter=home`));
  await send(world.member, `GET /v1/services/${instance.name}?datacenter=nearest`);
  await send(world.member, `GET /v1/services?datacenter=all&tag=${instance.metadata.tags[0]}`);
  await send(world.member, `GET /v1/services?datacenter=${fresh('region')}`, undefined, { status: 404 });
  await send(abroad, `DELETE ${pathOf(instance)}`);
}

async function lookUp(url: string, { present }: World): Promise<void> {
  const range = encodeURIComponent(`^1 || 2.0.0-${fresh('build')}`);
  assert.equal((await send(url, `GET /v1/services/${present.name}/instances?version=${range}`)).body.length, 1);
  await send(url, `GET /v1/services/${fresh('missing')}`, undefined, { status: 404 });
  await send(url, `GET /v1/services/${fresh('missing')}?tag=${fresh('tag')}`, undefined, { status: 404 });
}

function lookups(world: World): Promise<void> {
  return lookUp(world.member, world);
}

/** A member caches each of these responses, while the other loads use up the blocks of its buffer pool. */
async function consulLookups({ member, present }: World): Promise<void> {
  const paths = [`health/service/${fresh('missing')}`, `catalog/service/${present.name}?tag=${fresh('tag')}`];
  for (const path of paths) assert.deepEqual((await send(member, `GET /v1/${path}`)).body, []);
}

function gatewayLookups(world: World): Promise<void> {
  return lookUp(world.addresses.gateway, world);
}

async function grpcLookups({ clients, present }: World): Promise<void> {
  const client = anyOf(clients);
  assert.equal((await client.getInstances(present.name)).length, 1);
  assert.equal((await client.list({ tags: [fresh('tag')], datacenter: '*' })).length, 0);
}

async function history({ memberOrGateway: url, present }: World): Promise<void> {
  assert.ok(JSON.stringify((await send(url, `GET /v1/history?service=${present.name}`)).body).includes(present.id));
  await send(url, `GET /v1/history?service=${fresh('missing')}&grouped=true`);
  await send(url, `GET /v1/why/${present.name}`);
}

async function views({ memberOrGateway: url, present }: World): Promise<void> {
  assert.ok(JSON.stringify((await send(url, `GET /v1/search?q=${present.id}`)).body).includes(present.name));
  await send(url, `GET /v1/capabilities?task=${encodeURIComponent(present.metadata.description)}`);
  await send(url, `GET /v1/services/${present.name}/dependents`);
  for (const view of ['overview', 'dependencies', 'catalog']) await send(url, `GET /v1/${view}`);
}

async function checks(world: World): Promise<void> {
  const target = `/${fresh('health')}`;
  const check = { id: fresh('check'), type: 'http', target, interval: 1, remove_after: 15 };
  const instance = { ...newInstance(), interfaces: { REST: world.mockUrl }, checks: [check, { type: 'ttl' }] };
  let isProbed = false;
  world.probed.set(target, () => {
    isProbed = true;
  });
  try {
    await send(world.member, 'POST /v1/services', instance);
    await eventually('a passing check', async () => {
      assert.ok(isProbed);
      assert.equal((await send(world.member, `GET ${pathOf(instance)}`)).body.status, 'up');
    });
  } finally {
    world.probed.delete(target);
    await send(world.member, `DELETE ${pathOf(instance)}`);
  }
}

async function consulServices({ member }: World): Promise<void> {
  const [Name, ID] = [fresh('consul'), fresh('id')];
  const health = `GET /v1/health/service/${Name}`;
  const index = (await send(member, health)).headers['x-consul-index'];
  const Check = { TTL: '10s', DeregisterCriticalServiceAfter: '1m' };
  const service = { Name, ID, Tags: [fresh('tag')], Meta: { [fresh('key')]: fresh('value') }, Port: 9, Check };
  await Promise.all([
    send(member, `${health}?index=${index}&wait=5s`),
    send(member, 'PUT /v1/agent/service/register', service),
  ]);
  await send(member, `PUT /v1/agent/check/pass/service:${ID}?note=${fresh('note')}`);
  assert.equal((await send(member, `${health}?passing`)).body.length, 1);
  await send(member, `PUT /v1/agent/service/deregister/${ID}`);
}

/** The registry remembers 2,048 deletions of keys, so one round deletes several keys. */
const keysPerRound = 16;

async function consulKeys({ member }: World): Promise<void> {
  const prefix = fresh('prefix');
  const path = `/v1/kv/${prefix}/lock`;
  const session = { Name: fresh('session'), TTL: '15s', Behavior: 'delete' };
  const { ID } = (await send(member, 'PUT /v1/session/create', session)).body;
  const index = (await send(member, `GET ${path}`, undefined, { status: 404 })).headers['x-consul-index'];
  const [, acquired] = await Promise.all([
    send(member, `GET ${path}?index=${index}&wait=5s`),
    send(member, `PUT ${path}?acquire=${ID}`, fresh('value')),
  ]);
  assert.equal(acquired.body, true);
  const keys = Array.from({ length: keysPerRound }, () => `${prefix}/${fresh('key')}`);
  const steps = (Verb: string): object[] => keys.map((Key) => ({ KV: { Verb, Key } }));
  await send(member, 'PUT /v1/txn', steps('set'));
  await send(member, 'PUT /v1/txn', steps('delete'));
  await send(member, `PUT /v1/session/renew/${ID}`);
  await send(member, `PUT /v1/session/destroy/${ID}`);
}

async function locks({ memberOrGateway: url }: World): Promise<void> {
  const lock = `/v1/locks/${fresh('lock')}/claims`;
  const [first, second] = [`${lock}/${randomUUID()}`, `${lock}/${randomUUID()}`];
  assert.equal((await send(url, `PUT ${first}`, { owner: fresh('owner') })).body.state, 'held');
  assert.equal((await send(url, `PUT ${second}`, { owner: fresh('owner'), ttl: 5 })).body.state, 'waiting');
  await send(url, `PUT ${first}/heartbeat`);
  // Nobody releases the second claim, so it expires.
  const [waited] = await Promise.all([send(url, `GET ${second}?wait=5s`), send(url, `DELETE ${first}`)]);
  assert.equal(waited.body.state, 'held');
}

async function candidates({ memberOrGateway: url }: World): Promise<void> {
  const first = { ...newInstance(), candidate: true };
  const second = { ...first, id: fresh('id') };
  for (const instance of [first, second]) await send(url, 'POST /v1/services', instance);
  await send(url, `DELETE ${pathOf(first)}`);
  await eventually('a new leader', async () => {
    assert.equal((await send(url, `GET /v1/services/${first.name}/instances?leader=true`)).body[0]?.id, second.id);
  });
  await send(url, `DELETE ${pathOf(second)}`);
}

async function mcp({ member, present }: World): Promise<void> {
  const headers = { accept: 'application/json, text/event-stream' };
  const ask = async (method: string, params: object): Promise<string> => {
    const message = { jsonrpc: '2.0', id: fresh('call'), method, params };
    return JSON.stringify((await send(member, 'POST /mcp', message, { headers })).body);
  };
  const clientInfo = { name: fresh('agent'), version: '1.0.0' };
  assert.match(await ask('initialize', { protocolVersion: '2025-06-18', capabilities: {}, clientInfo }), /serverInfo/);
  const found = await ask('tools/call', { name: 'wait_for', arguments: { service: present.name } });
  assert.ok(found.includes(present.name) && !found.includes('isError'), found);
  await ask('resources/read', { uri: `manifest://services/${fresh('missing')}` });
}

/** Each token adds two of the audit's 10,000 changes. Writes that arrive together share the work of the log. */
const tokensPerRound = 9;

async function tokens({ member }: World): Promise<void> {
  await Promise.all(Array.from({ length: tokensPerRound }, () => lifeOfToken(member)));
}

async function lifeOfToken(member: string): Promise<void> {
  const name = fresh('token');
  const { token } = (await send(member, 'POST /v1/tokens', { name, write: [fresh('service')] }, asAdmin)).body;
  assert.ok(
    JSON.stringify((await send(member, 'GET /v1/whoami', undefined, { headers: bearer(token) })).body).includes(name),
  );
  await send(member, `DELETE /v1/tokens/${name}`, undefined, asAdmin);
}

async function sources({ memberOrGateway: url }: World): Promise<void> {
  const source = fresh('source');
  const path = `/v1/sources/${source}`;
  const { lease_id } = (await send(url, `PUT ${path}`, { kind: 'soak', holder_id: randomBytes(16).toString('hex') }))
    .body;
  const put = [newInstance(), newInstance()].map(({ ttl: _, ...each }) => ({ ...each, id: `${source}-${each.id}` }));
  assert.deepEqual((await send(url, `POST ${path}/changes`, { lease_id, put, in_sync: true })).body.refused, []);
  const remove = put.slice(1).map(({ name, id }) => ({ name, id }));
  await send(url, `POST ${path}/changes`, { lease_id, remove, close: true });
  await send(url, `DELETE ${path}`);
}

async function metrics({ memberOrGateway: url }: World): Promise<void> {
  // An unknown path must not become a label.
  await send(url, `GET /${fresh('path')}`, undefined, { status: 404 });
  assert.match((await send(url, 'GET /v1/metrics')).body, /^manifest_http_requests_total/m);
}
