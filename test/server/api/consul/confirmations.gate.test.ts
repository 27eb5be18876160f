import { expect, onTestFinished, test, vi } from 'vitest';
import { MemoryFiles } from '../../../../src/consensus/storage/memory-files.ts';
import { hashOf, newToken } from '../../../../src/server/api/access/secrets.ts';
import {
  confirmationPath,
  maxConfirmedInstances,
  type UnchangedInstance,
} from '../../../../src/shared/model/nodes/confirmations.ts';
import { type HostedCheck, type HostedInstance, hostedPath } from '../../../../src/shared/model/nodes/hosted.ts';
import { parseTokenRequest } from '../../../../src/shared/replicated/validation/token-request.ts';
import { objectCache } from '../../../../src/state/registry/catalog/object-cache.ts';
import { tolerateGuardedErrors } from '../../../harness/invariants.ts';
import { call } from '../../../harness/rest.ts';
import { useVirtualTime } from '../../../virtual-time.ts';
import { startMember } from '../dns/dns-member.ts';

useVirtualTime();

const node = { name: 'Db-1', address: '10.0.0.7', meta: {}, version: '1.0.0' };
const claim = { id: 'boot1' };
const passing = { status: 'passing', output: 'ok' } as const;
const critical = { status: 'critical', output: 'refused' } as const;

const checkOf = (id: string): HostedCheck => ({ id, name: id, notes: '', kind: 'script', of_node: false, ...passing });

function hostedOf(Name: string, environment = 'production'): HostedInstance {
  const service = { Name, Port: 80, Meta: { environment } };
  return { node, claim, service, checks: [checkOf(`${Name}:a`), checkOf(`${Name}:b`)], maintenance: null };
}

/** Registers the node and its services, restarts the member, and sends the first heartbeats. */
async function restartedWith(services: readonly HostedInstance[]) {
  const files = new MemoryFiles();
  const before = await startMember(undefined, files);
  const leases = [];
  for (const hosted of [{ node, claim, service: null, checks: [] }, ...services]) {
    const { name, id, lease_id } = (await call(before.url, 'PUT', hostedPath, hosted)).body;
    leases.push({ name, id, lease_id });
  }
  await before.stop();
  const { url, member, stop, clock } = await startMember(undefined, files);
  onTestFinished(stop);
  const { registry } = member;
  await registry.heartbeats(leases);
  const [ofNode, ...unchanged] = leases.map((lease) => ({
    ...lease,
    in_maintenance: false,
    results: [passing, passing],
  }));
  const send = (body: object, token?: string) =>
    call(url, 'PUT', confirmationPath, { node, claim, ...body }, token ? { headers: bearer(token) } : {});
  return {
    url,
    registry,
    clock,
    leases,
    send,
    ofNode: ofNode as UnchangedInstance,
    unchanged: unchanged as UnchangedInstance[] as [UnchangedInstance, ...UnchangedInstance[]],
    confirm: async (instances: readonly object[], token?: string) => (await send({ instances }, token)).body.confirmed,
    statusOf: async (name: string) => (await registry.getInstances(name, {})).value[0]?.status,
    async createToken(rights: object): Promise<string> {
      const token = newToken();
      await registry.tokens.create(parseTokenRequest(rights), hashOf(token), 'test');
      return token;
    },
  };
}

const bearer = (token: string) => ({ authorization: `Bearer ${token}` });

test('one request restores the results of many instances, and parses none of their registrations', async () => {
  const names = Array.from({ length: 130 }, (_, number) => `web-${number}`);
  const { registry, leases, unchanged, confirm } = await restartedWith(names.map((name) => hostedOf(name)));
  // The checks of the invariants would read every instance.
  onTestFinished(tolerateGuardedErrors());
  // Each access to the cache counts, because it parses the registration if the cache has dropped it.
  const spies = [vi.spyOn(objectCache, 'objectsOf'), vi.spyOn(objectCache, 'inPassing')];
  onTestFinished(() => void vi.restoreAllMocks());
  expect(await confirm(unchanged)).toEqual(names.map(() => true));
  const parsed = spies.flatMap(({ mock }) => mock.results.map(({ value }) => value.registration.name));
  expect(new Set(parsed)).toEqual(new Set(['manifest-agent']));
  expect((await registry.heartbeats(leases.slice(1))).failed).toEqual([]);
  for (const name of names) {
    const [record] = (await registry.getInstances(name, {})).value;
    expect(record).toMatchObject({ status: 'up', checks: [{ status: 'passing' }, passing, passing] });
  }
});

test('an instance with a failing check is never up, and a late confirmation does not hide a failure', async () => {
  const { url, registry, unchanged, confirm, statusOf } = await restartedWith([hostedOf('web'), hostedOf('db')]);
  const [web, db] = unchanged;
  expect(await confirm([{ ...web, results: [passing, critical] }])).toEqual([true]);
  const { changes } = (await registry.history({ services: ['web'], limit: 2 })).value;
  expect(changes.map(({ record }) => record.status)).toEqual(['unhealthy', 'unhealthy']);

  const failing = hostedOf('db');
  await call(url, 'PUT', hostedPath, { ...failing, checks: failing.checks.map((each) => ({ ...each, ...critical })) });
  expect(await confirm([web, db as UnchangedInstance])).toEqual([false, false]);
  expect([await statusOf('web'), await statusOf('db')]).toEqual(['unhealthy', 'unhealthy']);
});

test('an instance that differs in anything but its missing results is neither confirmed nor changed', async () => {
  const { url, send, unchanged, ofNode, confirm, statusOf } = await restartedWith([hostedOf('web')]);
  const [web] = unchanged;
  const differing = [
    { ...web, lease_id: web.lease_id + 1 },
    { ...web, id: 'other' },
    { ...web, in_maintenance: true },
    { ...web, results: [passing] },
    { ...ofNode, results: [] },
  ];
  expect(await confirm(differing)).toEqual(differing.map(() => false));
  const other = { ...node, name: 'db-2' };
  await call(url, 'PUT', hostedPath, { node: other, claim, service: null, checks: [] });
  for (const sender of [{ claim: { id: 'rival' } }, { node: other }, { node: { ...node, name: 'absent' } }])
    expect((await send({ ...sender, instances: [web] })).body).toEqual({ confirmed: [false] });
  expect(await statusOf('web')).toBe('unknown');
  expect(await confirm([web])).toEqual([true]);
});

test('a heartbeat that asks for results is not remembered as refused, but one with a wrong lease is', async () => {
  const { url, registry, unchanged } = await restartedWith([hostedOf('web')]);
  const [{ name, id, lease_id }] = unchanged;
  const refusalsAfter = async (lease: number) => {
    await call(url, 'POST', '/v1/heartbeats', { instances: [{ name, id, lease_id: lease }] });
    return registry.refusals.news(0).map(({ error }) => error);
  };
  expect(await refusalsAfter(lease_id)).toEqual([]);
  expect(await refusalsAfter(lease_id + 1)).toEqual(['lease_mismatch']);
});

test('a confirmation is no heartbeat', async () => {
  const { clock, unchanged, confirm, statusOf } = await restartedWith([hostedOf('web')]);
  await clock.advance(16_000);
  expect(await confirm(unchanged)).toEqual([false]);
  expect(await statusOf('web')).not.toBe('up');
});

test('a limited token confirms only what it may change, and cannot tell other instances from missing ones', async () => {
  const services = [hostedOf('web', 'staging'), hostedOf('web-live'), hostedOf('db', 'staging')];
  const { send, unchanged, confirm, statusOf, createToken } = await restartedWith(services);
  const tokens = [
    await createToken({ name: 'staging', write: ['web*'], environments: ['staging'] }),
    await createToken({ name: 'staging-node', node: 'db-1', write: ['web*'], environments: ['staging'] }),
    await createToken({ name: 'own-node', node: 'db-1', write: ['web'] }),
  ];
  const missing = { ...unchanged[0], name: 'missing' };
  for (const token of tokens)
    expect(await confirm([...unchanged, missing], token)).toEqual([true, false, false, false]);
  const ofOtherNode = await createToken({ name: 'other-node', node: 'db-2', write: ['*'] });
  expect(await send({ instances: unchanged }, ofOtherNode)).toMatchObject({ status: 403 });
  expect([await statusOf('web'), await statusOf('web-live'), await statusOf('db')]).toEqual([
    'up',
    'unknown',
    'unknown',
  ]);
});

test("a node's token can write the missing results of its node", async () => {
  const { unchanged, confirm, statusOf, createToken } = await restartedWith([hostedOf('web')]);
  expect(await confirm(unchanged, await createToken({ name: 'db-1', node: 'db-1', write: ['*'] }))).toEqual([true]);
  expect(await statusOf('web')).toBe('up');
});

test('a wrong request names its field, and the limit if it exceeds one', async () => {
  const { send, unchanged } = await restartedWith([hostedOf('web')]);
  const [web] = unchanged;
  for (const [instances, message] of [
    [undefined, 'instances must be an array.'],
    [[null], 'instances.0 must be an object.'],
    [[{ ...web, lease_id: '1' }], 'instances.0.lease_id must be a number.'],
    [[{ ...web, results: [{ status: 'unknown', output: '' }] }], 'instances.0.results.0.status must be passing'],
    [[{ ...web, results: Array(32).fill(passing) }], 'instances.0.results can have at most 31 entries'],
    [Array(maxConfirmedInstances + 1).fill(web), 'The limit is 250. Send several requests.'],
  ] as const) {
    const { status, body } = await send({ instances });
    expect([status, body.error, body.message]).toEqual([400, 'validation_error', expect.stringContaining(message)]);
  }
});
