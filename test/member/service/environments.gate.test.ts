import { describe, expect, test } from 'vitest';
import type { LocalRegistry } from '../../../src/member/service/local-registry.ts';
import { rightsText } from '../../../src/shared/model/access/token-service.ts';
import type { ServedOptions } from '../../../src/shared/model/service.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { latestLevel } from '../../../src/shared/replicated/feature-levels.ts';
import type { InstanceCommand } from '../../../src/shared/replicated/machine.ts';
import { parseTokenRequest } from '../../../src/shared/replicated/validation/token-request.ts';
import { RegistryWorld } from '../registry-world.ts';

const key = { name: 'svc', id: 'one' };
const staging = { environments: ['staging'] };
const plain = (environment?: string) => ({
  ...key,
  version: '1.0.0',
  // At one address, an instance may move between environments.
  interfaces: { TCP: '10.0.0.1:80' },
  metadata: environment ? { environment } : {},
});
const body = (environment?: string) => ({
  ...plain(environment),
  candidate: true,
  checks: [{ type: 'ttl', id: 'alive' }],
});

async function worldWith(listed?: object): Promise<RegistryWorld> {
  const world = new RegistryWorld();
  world.machine.apply({ type: 'raise-level', featureLevel: latestLevel });
  if (listed) await world.registry.register(listed);
  world.machine.pass(1_000);
  return world;
}

const instanceIn = (world: RegistryWorld) => world.machine.state.catalog.find(key.name, key.id);

type Write = (registry: LocalRegistry, options: ServedOptions) => Promise<unknown>;

/** A new command that changes an instance fails to compile here. */
const writesByCommand: Record<InstanceCommand['type'] | 'heartbeats', Record<string, Write>> = {
  register: {
    'a registration': (registry, options) => registry.register(body('staging'), options),
    'an update': (registry, options) => registry.update({ ...key, version: '2.0.0' }, options),
    'an update to staging': (registry, options) =>
      registry.update({ ...key, metadata: { environment: 'staging', a: 1 } }, options),
  },
  deregister: { 'a deregistration': (registry, options) => registry.deregister(key, options) },
  'set-maintenance': {
    'a drain': (registry, options) => registry.setMaintenance({ ...key, draining: true }, options),
    "Consul's maintenance": (registry, options) => registry.compat.drain(key, 'repair', options),
  },
  resign: {
    async 'a resignation'(registry, options) {
      const [leader] = (await registry.getInstances(key.name, {})).value;
      return registry.resign({ ...key, leader_token: leader?.leader_token }, options);
    },
  },
  'set-check': {
    'the result of a check': (registry, options) =>
      registry.compat.setCheck({ ...key, check: 'alive', status: 'warning', output: '' }, options),
  },
  heartbeats: {
    'a heartbeat': (registry, options) => registry.heartbeat(key, options),
    async 'a batch of heartbeats'(registry, options) {
      const [failure] = (await registry.heartbeats([key], options)).failed;
      if (failure) throw { code: failure.error, message: failure.message };
    },
  },
};

describe.each(Object.values(writesByCommand).flatMap((writes) => Object.entries(writes)))('%s', (_, write) => {
  test('changes an instance of its own environment', async () => {
    const world = await worldWith(body('staging'));
    const before = instanceIn(world);
    await write(world.registry, staging);
    expect(instanceIn(world)).not.toEqual(before);
  });

  test.each([
    ['production', ['staging'], /only instances in staging, .* is in production\. Use a token for production/],
    [undefined, ['staging', 'development'], /in staging or development, .* has no environment/],
    ['staging', [], /in no environment/],
  ])('does not change an instance in %s if it is limited to %j', async (environment, environments, message) => {
    const world = await worldWith(body(environment));
    const before = instanceIn(world);
    await expect(write(world.registry, { environments })).rejects.toMatchObject({
      code: 'forbidden',
      message: expect.stringMatching(message),
    });
    expect(instanceIn(world)).toEqual(before);
  });

  test('does not get the remembered result of an unlimited caller', async () => {
    const world = await worldWith(body('production'));
    await write(world.registry, { idempotencyKey: 'same' });
    await world.registry.register(body('production'));
    const again = write(world.registry, { ...staging, idempotencyKey: 'same' });
    await expect(again).rejects.toMatchObject({ code: 'forbidden' });
  });

  test('leaves no remembered refusal for an unlimited caller', async () => {
    const world = await worldWith(body('production'));
    await write(world.registry, { ...staging, idempotencyKey: 'same' }).catch(() => {});
    await write(world.registry, { idempotencyKey: 'same' });
  });
});

test.each(['production', null])('no write puts an instance into the environment %s', async (environment) => {
  const refusal = { code: 'forbidden', field: 'metadata.environment' };
  const empty = await worldWith();
  await expect(empty.registry.register(body(environment ?? undefined), staging)).rejects.toMatchObject(refusal);
  expect(instanceIn(empty)).toBeUndefined();

  const world = await worldWith(body('staging'));
  await expect(world.registry.register(body(environment ?? undefined), staging)).rejects.toMatchObject(refusal);
  await expect(world.registry.update({ ...key, metadata: { environment } }, staging)).rejects.toMatchObject(refusal);
  expect(instanceIn(world)?.registration.metadata).toEqual({ environment: 'staging' });
});

test('a write is refused if the instance moves while the write is on its way', async () => {
  const world = await worldWith(body('staging'));
  world.beforeApply = () => void world.machine.register(key.name, key.id, { environment: 'production' });
  await expect(world.registry.deregister(key, staging)).rejects.toMatchObject({ code: 'forbidden' });
});

test('a member that lags catches up before it refuses a heartbeat', async () => {
  const world = await worldWith(plain('production'));
  world.beforeLevel = () => {
    world.machine.deregister(key.name, key.id);
    world.machine.register(key.name, key.id, { environment: 'staging' });
  };
  expect(await world.registry.heartbeat(key, staging)).toMatchObject({ lease_renewed: true });
});

test('heartbeats above a limit renew only instances of their environments', async () => {
  const world = await worldWith(plain('production'));
  const before = instanceIn(world);
  const overLimit = new RegistryError('rate_limit_exceeded', 'Too many.');
  await expect(world.registry.heartbeat(key, { ...staging, overLimit })).rejects.toBe(overLimit);
  await expect(world.registry.heartbeats([key], { ...staging, overLimit })).rejects.toBe(overLimit);
  expect(instanceIn(world)).toEqual(before);
  await world.registry.heartbeat(key, { environments: ['production'], overLimit });
});

test('a gateway extends only the leases of its environments', async () => {
  const world = await worldWith(plain('production'));
  world.machine.pass(20_000);
  world.machine.apply({ type: 'advance-clock' });
  const before = instanceIn(world);
  const leases = [{ ...key, lease_id: before?.leaseId ?? 0, delay_ms: 20_000, silent_ms: 0 }];
  expect(await world.registry.extendLeases(leases, staging)).toEqual([0]);
  expect(instanceIn(world)).toEqual(before);
  await world.registry.extendLeases(leases, { environments: ['production'] });
  expect(instanceIn(world)).not.toEqual(before);
});

test('the member itself still updates an instance that a limited token has registered', async () => {
  const world = await worldWith();
  await world.registry.register(body('staging'), staging);
  const updated = await world.registry.update({ ...key, metadata: { mcp_tool_count: 3 } }, { isMember: true });
  expect(updated.metadata).toEqual({ environment: 'staging', mcp_tool_count: 3 });
});

describe('a token', () => {
  test.each([
    [{ write: ['a', 'b'] }, 'write a, b'],
    [{ backup: false }, 'read'],
    [{ backup: true }, 'backup'],
    [{ read_services: ['a'] }, 'read services a'],
    [{ write: ['*'], environments: ['staging', 'staging'], backup: true }, 'write * in staging; backup'],
  ])('with %j is listed as "%s"', async (rights, text) => {
    const { tokens } = (await worldWith()).registry;
    const request = parseTokenRequest({ name: 'ci', ...rights });
    await tokens.create(request, 'a'.repeat(64), 'ops');
    expect([...(await tokens.list()), ...(await tokens.changes())].map(rightsText)).toEqual([text, text]);
  });

  test.each([
    [{ environments: [] }, /at least one environment/],
    [{ environments: ['qa'] }, /You may mean/],
    [{ environments: ['staging'], admin: true }, /admin token cannot be limited/],
  ])('cannot have %j', (rights, message) => {
    expect(() => parseTokenRequest({ name: 'ci', ...rights })).toThrow(message);
  });
});
