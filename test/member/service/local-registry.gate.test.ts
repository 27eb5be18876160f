import { createHook } from 'node:async_hooks';
import { beforeEach, describe, expect, onTestFinished, test, vi } from 'vitest';
import { History } from '../../../src/projections/history/history.ts';
import { Verdicts } from '../../../src/projections/views/verdict/index.ts';
import { GraphMaker } from '../../../src/shared/model/dependency-graph.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { objectCache } from '../../../src/state/registry/catalog/object-cache.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { revisionAtFounding } from '../../../src/state/registry/founding-numbers.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { instancesOf } from '../../state/registry/instances.ts';
import { RegistryWorld } from '../registry-world.ts';

const record = (id?: string) => ({ name: 'svc', ...(id ? { id } : {}), version: '1.0.0', interfaces: { CLI: 'svc' } });
const target = { name: 'svc', id: 'one' };

let world: RegistryWorld;

beforeEach(() => {
  world = new RegistryWorld();
});

test('a search through all services begins only when there is memory for it', async () => {
  world.machine.register('svc', 'one');
  const querying = vi.spyOn(world.machine.state.catalog, 'selecting');
  const reserve = () => Promise.reject(new Error('no memory'));
  await expect(world.registry.list({ version: '2' }, { reserve })).rejects.toThrow('no memory');
  expect(querying).not.toHaveBeenCalled();
});

test.each([
  ['a lookup', async (options) => (await world.registry.getInstances('svc', {}, options)).value],
  ['a list', async (options) => (await world.registry.list({}, options)).value.instances],
] satisfies [string, (options: object) => unknown][])('%s waits for memory before it has a result', async (_, read) => {
  world.machine.register('svc', 'early');
  const reserve = vi.fn(async () => void world.machine.register('svc', 'late'));
  expect(await read({ reserve })).toHaveLength(2);
  expect(reserve).toHaveBeenCalledOnce();
});

test('a search in the history begins only when there is memory for its result', async () => {
  const searching = vi.spyOn(History.prototype, 'search');
  const reserve = () => Promise.reject(new Error('no memory'));
  await expect(world.registry.history({}, { reserve })).rejects.toThrow('no memory');
  expect(searching).not.toHaveBeenCalled();
  searching.mockRestore();
});

test('a refused heartbeat leaves no name or id in memory that its caller has invented', () => {
  world.machine.register('svc', 'one');
  for (const named of [target, { name: 'svc', id: 'invented' }, { name: '', id: 'invented' }])
    world.registry.noteRefusedHeartbeat({ address: '10.0.0.9', lacksRight: false, ...named });
  expect(world.registry.refusals.news(0)).toMatchObject([target, { name: '', id: '' }]);
});

test('a refused heartbeat builds no objects of its instance', () => {
  world.machine.register('svc', 'one');
  const objectsOf = vi.spyOn(objectCache, 'objectsOf');
  world.registry.noteRefusedHeartbeat({ address: '10.0.0.9', lacksRight: false, ...target });
  expect(world.registry.refusals.news(0)).toMatchObject([target]);
  expect(objectsOf).not.toHaveBeenCalled();
  objectsOf.mockRestore();
});

describe('a registration without an id', () => {
  test('gets one of the name and eight digits', async () => {
    world.draws = ['a1b2c3d4'];
    expect(await world.registry.register(record())).toMatchObject({ id: 'svc-a1b2c3d4', created: true });
  });

  test('never takes the id of an instance that is listed or still gets 410', async () => {
    world.machine.register('svc', 'svc-aaaaaaaa');
    world.machine.register('svc', 'svc-bbbbbbbb');
    world.machine.deregister('svc', 'svc-bbbbbbbb');
    world.draws = ['aaaaaaaa', 'bbbbbbbb', 'cccccccc'];
    expect(await world.registry.register(record())).toMatchObject({ id: 'svc-cccccccc', created: true });
    expect(world.machine.state.catalog.counts().total).toBe(2);
  });

  test('ends although the random source always returns the same digits', async () => {
    world.machine.register('svc', 'svc-00000000');
    expect(await world.registry.register(record())).toMatchObject({ id: 'svc-00000000' });
  });
});

describe('a registration with an idempotency key', () => {
  const options = { idempotencyKey: 'a1b2' };

  test('is carried out once, and replaces no newer one when it arrives again', async () => {
    const first = await world.registry.register(record('one'), options);
    const newer = await world.registry.register(record('one'));
    expect(await world.registry.register(record('one'), options)).toEqual(first);
    expect(world.machine.state.catalog.leaseIdOf('svc', 'one')).toBe(newer.lease_id);
  });

  test('does not list an instance again that was removed since, and reports the removal', async () => {
    const first = await world.registry.register(record('one'), options);
    await world.registry.deregister(target);
    expect(await world.registry.register(record('one'), options)).toEqual({ ...first, status: 'down' });
    expect(world.machine.state.catalog.leaseIdOf('svc', 'one')).toBeNull();
  });

  test('is the same if its dependencies are not checked again', async () => {
    const { registry } = new RegistryWorld({ validateDependencies: true });
    const first = await registry.register(record('one'), options);
    expect(await registry.register({ ...record('one'), lease_id: 7 }, options)).toEqual(first);
  });

  test('is the same if the keys of its metadata have another order, as in each protobuf message of Go or Python', async () => {
    const first = await world.registry.register({ ...record('one'), metadata: { a: 1, b: [{ c: 1, d: 2 }] } }, options);
    const again = await world.registry.register({ ...record('one'), metadata: { b: [{ d: 2, c: 1 }], a: 1 } }, options);
    expect(again).toEqual(first);
  });

  test('is another one if its content or its key differs', async () => {
    const results = [
      await world.registry.register(record('one'), options),
      await world.registry.register({ ...record('one'), version: '2.0.0' }, options),
      await world.registry.register(record('one'), { idempotencyKey: 'c3d4' }),
    ];
    expect(new Set(results.map(({ lease_id }) => lease_id)).size).toBe(3);
  });
});

test('services that need each other can register again after the registry lost its data, even if dependencies are checked', async () => {
  const { registry } = new RegistryWorld({ validateDependencies: true });
  const billing = { ...record('one'), metadata: { dependencies: ['orders'] } };
  await expect(registry.register(billing)).rejects.toMatchObject({ code: 'dependency_not_found' });
  expect(await registry.register({ ...billing, lease_id: 7 })).toMatchObject({ created: true });
});

test('refusals of the state machine get their field and their sentences here', async () => {
  const { registry } = new RegistryWorld({ validateDependencies: true });
  const dependencies = Array.from({ length: 12 }, (_, i) => `missing-${i}`);
  await expect(registry.register({ ...record('one'), metadata: { dependencies } })).rejects.toMatchObject({
    field: 'metadata.dependencies',
    message: expect.stringMatching(/missing-8, missing-9 and 2 more\. Start/),
  });
  const { lease_id } = await registry.register(record('one'));
  await registry.register(record('one'));
  await expect(registry.deregister({ ...target, lease_id })).rejects.toMatchObject({
    field: 'lease_id',
    message: expect.stringContaining("Instance 'one' of service 'svc' was registered again"),
    details: { current_lease_id: lease_id + 1 },
  });
});

test('a repeated update fails if its lease or the instance has ended since', async () => {
  const { registry } = world;
  const { lease_id } = await registry.register(record('one'));
  const update = (lease = {}) =>
    registry.update({ ...target, version: '2.0.0', ...lease }, { idempotencyKey: JSON.stringify(lease) });
  await update();
  await update({ lease_id });
  await registry.register(record('one'));
  expect(await update()).toMatchObject({ version: '1.0.0' });
  await expect(update({ lease_id })).rejects.toMatchObject({ code: 'lease_mismatch' });
  await registry.deregister(target);
  await expect(update()).rejects.toMatchObject({ code: 'service_gone' });
});

test('an update that changed nothing keeps the revision, and undoes no newer one when it arrives again', async () => {
  const { registry } = world;
  const { revision } = await registry.register(record('one'));
  const update = () => registry.update({ ...target, version: '1.0.0' }, { idempotencyKey: 'a1b2' });
  expect(await update()).toMatchObject({ version: '1.0.0', revision });
  expect(world.machine.state.position.revision).toBe(revision);
  await registry.update({ ...target, version: '2.0.0' });
  expect(await update()).toMatchObject({ version: '2.0.0' });
});

test('an update undoes no newer one when it arrives again with its keys in another order', async () => {
  const { registry } = world;
  await registry.register(record('one'));
  await registry.update({ ...target, metadata: { a: 1, b: 1 } }, { idempotencyKey: 'a1b2' });
  await registry.update({ ...target, metadata: { a: 2 } });
  const again = await registry.update({ ...target, metadata: { b: 1, a: 1 } }, { idempotencyKey: 'a1b2' });
  expect(again.metadata).toEqual({ a: 2, b: 1 });
});

test('simultaneous updates of one instance all succeed, each with one entry', async () => {
  await world.registry.register(record('one'));
  const keys = Array.from({ length: 50 }, (_, i) => `key${i}`);
  const invalid = world.registry.update({ ...target, interfaces: { CLI: null } }).catch(({ code }) => code);
  await Promise.all(keys.map((key) => world.registry.update({ ...target, metadata: { [key]: true } })));
  expect(await invalid).toBe('validation_error');
  expect(Object.keys(world.machine.state.catalog.registrationOf('svc', 'one')?.metadata ?? {})).toEqual(keys);
  expect(world.entries).toBe(1 + keys.length);
});

test('an update checks dependencies only if it adds one', async () => {
  const { registry } = new RegistryWorld({ validateDependencies: true });
  const metadata = { dependencies: ['orders', 'users'] };
  await registry.register({ ...record('one'), metadata, lease_id: 7 });
  // A client that sends back the record that it has read.
  expect(await registry.update({ ...target, version: '2.0.0', metadata })).toMatchObject({ version: '2.0.0' });
  const fewer = { dependencies: ['users'] };
  expect(await registry.update({ ...target, metadata: fewer })).toMatchObject({ metadata: fewer });
  await expect(registry.update({ ...target, metadata })).rejects.toMatchObject({ code: 'dependency_not_found' });
});

test('other writes with an idempotency key undo no newer ones when they arrive again', async () => {
  const { registry } = world;
  const options = { idempotencyKey: 'a1b2' };
  const writes = [
    () => registry.update({ ...target, version: '2.0.0' }, options),
    () => registry.setMaintenance({ ...target, draining: true }, options),
    () => registry.deregister(target, options),
  ];
  await registry.register(record('one'));
  for (const write of writes) await write();
  await registry.register({ ...record('one'), version: '3.0.0' });
  for (const write of writes) await write();
  const { value } = await registry.getInstances('svc', {});
  expect(value).toMatchObject([{ version: '3.0.0' }]);
  expect(value[0]).not.toHaveProperty('draining');
});

describe('a write', () => {
  test('that is invalid is refused before anything enters the log', async () => {
    await expect(world.registry.register({ ...record(), version: 'x' })).rejects.toMatchObject({
      code: 'invalid_version',
    });
    await expect(world.registry.deregister({ name: 'svc' })).rejects.toMatchObject({ field: 'id' });
    await expect(world.registry.heartbeat({ id: 'one' })).rejects.toMatchObject({ field: 'name' });
    expect(world.entries).toBe(0);
  });

  test("returns the state machine's refusal with all its details", async () => {
    const { lease_id } = await world.registry.register(record('one'));
    await expect(world.registry.deregister({ ...target, lease_id: lease_id + 1 })).rejects.toMatchObject({
      code: 'lease_mismatch',
      field: 'lease_id',
      details: { current_lease_id: lease_id },
    });
    expect(await world.registry.deregister({ ...target, lease_id })).toEqual({
      message: "Instance 'one' of service 'svc' is deregistered.",
      deregistered_at: '2023-11-14T22:13:20.000Z',
    });
    await expect(world.registry.deregister(target)).rejects.toMatchObject({ code: 'service_not_found' });
  });

  test('waits no longer than its caller does', async () => {
    world.led = false;
    const write = world.registry.register(record('one'), { timeoutMs: 200 }).catch((error) => error.code);
    await world.pass(250);
    expect(await write).toBe('service_unavailable');
  });
});

test('an update that others precede again and again can be repeated with its idempotency key', async () => {
  await world.registry.register(record('one'));
  const update = () => world.registry.update({ ...target, version: '2.0.0' }, { idempotencyKey: 'a1b2' });
  world.beforeApply = () => {
    world.machine.register('svc', 'one');
    world.nowMs += 1_000;
  };
  await expect(update()).rejects.toMatchObject({ code: 'service_unavailable' });
  world.beforeApply = () => {};
  expect(await update()).toMatchObject({ version: '2.0.0' });
});

test('a client that does not wait for responses leaves room for others', async () => {
  // The client stops waiting while the log has its write.
  world.beforeApply = () => void world.pass(10);
  const codes = new Set<string>();
  for (let i = 0; i < 600; i++) {
    const write = world.registry.register(record(`i-${i}`), { client: '10.0.0.1', timeoutMs: 5 });
    codes.add(await write.catch(({ code }) => code));
  }
  expect(codes).toEqual(new Set(['outcome_unknown', 'rate_limit_exceeded']));
  // Of 1,000.
  expect(world.machine.state.catalog.counts().total).toBeLessThanOrEqual(500);
});

test('updates that were rejected after a pause do not count for their client', async () => {
  for (let i = 0; i < 600; i++) world.machine.register('web', `i-${i}`);
  const target = { name: 'web', id: 'i-0' };
  world.rejectOldWrite = () => {
    throw new RegistryError('service_unavailable', 'This request may be old.');
  };
  for (let i = 0; i < 400; i++) {
    const update = world.registry.update({ ...target, metadata: { region: `r-${i}` } }, { client: '10.0.0.1' });
    await expect(update).rejects.toThrow('may be old');
  }
  world.rejectOldWrite = () => {};
  await world.registry.register(record(), { client: '10.0.0.1' });
});

describe('a heartbeat', () => {
  test('renews the lease and returns its duration', async () => {
    await world.registry.register(record('one'));
    world.machine.pass(4_000);
    expect(await world.registry.heartbeat(target)).toEqual({
      status: 'up',
      last_heartbeat: '2023-11-14T22:13:24.000Z',
      lease_renewed: true,
      ttl_remaining: 30,
    });
    expect(world.levels).toBe(0);
  });

  test('for an instance that this member has not applied yet is refused only after the member has caught up', async () => {
    world.beforeLevel = () => {
      if (!world.machine.state.catalog.find('svc', 'one')) world.machine.register('svc', 'one');
    };
    expect(await world.registry.heartbeat(target)).toMatchObject({ status: 'up' });
    expect(world.levels).toBe(1);
  });

  test('whose lease is replaced on its way renews the new one, unless it names the old one', async () => {
    const { lease_id } = await world.registry.register(record('one'));
    let replaced = false;
    world.beforeApply = () => {
      if (!replaced) world.machine.register('svc', 'one');
      replaced = true;
    };
    expect(await world.registry.heartbeat(target)).toMatchObject({ status: 'up' });
    replaced = false;
    await expect(world.registry.heartbeat({ ...target, lease_id: lease_id + 1 })).rejects.toMatchObject({
      code: 'lease_mismatch',
      value: lease_id + 1,
      details: { current_lease_id: lease_id + 2 },
    });
  });

  test('with the lease of a cluster that began later gets 404, because a client may stop for good after a mismatch', async () => {
    const { lease_id } = await world.registry.register(record('one'));
    // It was founded while the disks of this one were not mounted.
    const lease_elsewhere = revisionAtFounding(world.machine.wallMs + 60_000) + 1;
    await expect(world.registry.heartbeat({ ...target, lease_id: lease_elsewhere })).rejects.toMatchObject({
      code: 'service_not_found',
    });
    await expect(world.registry.heartbeat({ ...target, lease_id: lease_id + 1 })).rejects.toMatchObject({
      code: 'lease_mismatch',
    });
  });

  test('that loses that race again and again gets a retryable error, because it named no lease that could mismatch', async () => {
    await world.registry.register(record('one'));
    world.beforeApply = () => world.machine.register('svc', 'one');
    await expect(world.registry.heartbeat(target)).rejects.toMatchObject({ code: 'service_unavailable' });
    expect(world.entries).toBeLessThan(10);
    expect((await world.registry.heartbeats([target])).failed).toMatchObject([{ error: 'service_unavailable' }]);
  });

  test('late heartbeat: reports when and why an instance was removed, or that it never existed', async () => {
    await world.registry.register(record('one'));
    world.machine.pass(1_000);
    await world.registry.deregister(target);
    await expect(world.registry.heartbeat(target)).rejects.toMatchObject({
      code: 'service_gone',
      message: expect.stringContaining('it was deregistered at'),
      details: { deregistered_at: '2023-11-14T22:13:21.000Z', cause: 'deregistered' },
    });
    world.machine.expire((await world.registry.register(record('late'))).lease_id, 'removed');
    await expect(world.registry.heartbeat({ name: 'svc', id: 'late' })).rejects.toMatchObject({
      message: expect.stringContaining('it expired at'),
    });
    await expect(world.registry.heartbeat({ name: 'svc', id: 'two' })).rejects.toMatchObject({
      code: 'service_not_found',
    });
    expect(world.machine.state.catalog.counts().total).toBe(0);
  });
});

describe('many heartbeats at once', () => {
  test('become one entry, and those that fail are named in the order in which they were sent', async () => {
    for (const id of ['one', 'two', 'three', 'gone']) world.machine.register('svc', id);
    world.machine.deregister('svc', 'gone');
    const targets = ['nobody', 'one', 'gone', 'two', 'nobody-2', 'three'].map((id) => ({ name: 'svc', id }));
    const { renewed, failed } = await world.registry.heartbeats(targets);
    expect(renewed).toBe(3);
    expect(failed.map(({ id, error }) => `${id} ${error}`)).toEqual([
      'nobody service_not_found',
      'gone service_gone',
      'nobody-2 service_not_found',
    ]);
    expect(world.entries).toBe(1);
    expect(world.levels).toBe(1);
  });

  test.each(['one', 'nobody'])(
    'fail as a whole without a leader, so that the client asks another member: %s',
    async (id) => {
      world.machine.register('svc', 'one');
      world.led = false;
      let code: unknown;
      world.registry.heartbeats([{ name: 'svc', id }]).catch((error) => {
        code = error.code;
      });
      while (code === undefined) await world.pass(500);
      expect(code).toBe('service_unavailable');
    },
  );

  test('that fail are looked into in several turns of the event loop', async () => {
    const lookups = vi.spyOn(world.machine.state, 'tombstone');
    const targets = Array.from({ length: 1_000 }, (_, i) => ({ name: 'svc', id: `nobody-${i}` }));
    const heartbeats = world.registry.heartbeats(targets);
    let most = 0;
    for (let before = 0; before < targets.length; before = lookups.mock.calls.length) {
      await new Promise((resolve) => setImmediate(resolve));
      most = Math.max(most, lookups.mock.calls.length - before);
    }
    expect(most).toBeLessThan(500);
    expect((await heartbeats).failed).toHaveLength(1_000);
    expect(world.levels).toBe(1);
  });

  test('that fail need no promises of their own', async () => {
    const targets = Array.from({ length: 1_000 }, (_, i) => ({ name: 'svc', id: `nobody-${i}` }));
    let promises = 0;
    const hook = createHook({ init: () => void promises++ }).enable();
    await world.registry.heartbeats(targets).finally(() => hook.disable());
    expect(promises).toBeLessThan(targets.length / 2);
  });

  test('renew the others when some are malformed, which are named by their place', async () => {
    world.machine.register('svc', 'one');
    const bad = { name: 'svc', id: 'a/b' };
    expect(await world.registry.heartbeats([bad, target, null, { name: {}, id: 7 }])).toEqual({
      renewed: 1,
      failed: [
        { ...bad, error: 'validation_error', message: expect.stringMatching(/^instances\[0\] must have a valid name/) },
        { name: '', id: '', error: 'validation_error', message: expect.stringMatching(/^instances\[2\]/) },
        { name: '', id: '', error: 'validation_error', message: expect.stringMatching(/^instances\[3\]/) },
      ],
    });
    expect(world.entries).toBe(1);
  });
});

describe('a read', () => {
  beforeEach(() => {
    for (let i = 0; i < 120; i++) world.machine.register(i % 2 ? 'svc' : 'other', `i${i}`);
  });

  test('has caught up with the leader and names revision and leader', async () => {
    const { value, ...facts } = await world.registry.getInstances('svc', {});
    expect(value).toHaveLength(60);
    expect(facts).toEqual({ revision: 120, leader: 'a', staleness_ms: null });
    expect(world.levels).toBe(1);
  });

  test('of the list has the first hundred unless another page is asked for, and the number of all', async () => {
    const { value } = await world.registry.list({});
    expect([value.instances.length, value.total]).toEqual([100, 120]);
    const page = await world.registry.list({ name: 'svc', limit: 7, offset: 58 });
    expect([page.value.instances.length, page.value.total]).toEqual([2, 60]);
  });

  test('that may be stale is answered at once with its age, from whatever is here', async () => {
    await world.registry.list({});
    world.nowMs += 1_234.2;
    world.led = false;
    const { value, staleness_ms, leader } = await world.registry.list({ limit: 1 }, { consistency: 'stale' });
    expect([value.total, staleness_ms, leader]).toEqual([120, 1_235, null]);
    expect(world.levels).toBe(1);
  });

  test('that may be stale begins with all others that arrived in its turn of the loop', async () => {
    await world.registry.list({});
    const querying = vi.spyOn(world.machine.state.catalog, 'selecting');
    let turn = 0;
    const turns: number[] = [];
    const reads = [1, 2].map(async () => {
      await world.registry.list({ limit: 1 }, { consistency: 'stale' });
      turns.push(turn);
      setImmediate(() => turn++);
    });
    for (let i = 0; i < 50; i++) await Promise.resolve();
    expect(querying).not.toHaveBeenCalled();
    await Promise.all(reads);
    expect(querying).toHaveBeenCalledTimes(2);
    expect(turns).toEqual([0, 0]);
  });

  test('begins in its turn, with the state of that moment', async () => {
    let begin = () => {};
    const turn = vi.spyOn(world.scheduler, 'waitInLane').mockImplementationOnce(
      () =>
        new Promise<void>((resolve) => {
          begin = resolve;
        }),
    );
    const read = world.registry.list({});
    await vi.waitFor(() => expect(turn).toHaveBeenCalled(), patienceMs);
    expect(world.levels).toBe(1);
    world.machine.register('svc', 'late');
    begin();
    expect(await read).toMatchObject({ revision: 121, value: { total: 121 } });
  });

  test('in one service does not wait for searches, and a stale one waits for nothing', async () => {
    const turn = vi.spyOn(world.scheduler, 'waitInLane');
    world.machine.register('one', 'only');
    await world.registry.getInstances('one', {});
    expect(turn).not.toHaveBeenCalled();
    vi.spyOn(world.scheduler, 'isFree').mockReturnValue(false);
    await world.registry.getInstances('one', {});
    await world.registry.list({ limit: 1 });
    expect(world.registry.getInstances('one', {}, { consistency: 'stale' })).toMatchObject({ value: [{ id: 'only' }] });
    expect(turn.mock.calls.map(([lane]) => lane)).toEqual(['request', 'long']);
  });

  test('that thousands can share is returned in a turn of its own', async () => {
    const turn = vi.spyOn(world.scheduler, 'waitInLane');
    await world.registry.dependencies({ client: 'a' });
    await world.registry.overview({ client: 'b' });
    await world.registry.history({}, { client: 'c' });
    expect(turn.mock.calls.filter(([lane]) => lane === 'request').map(([, client]) => client)).toEqual(['a', 'b', 'c']);
  });

  test('repairs the indexes in the background, one repair at a time', async () => {
    const { state } = world.machine;
    let slices = 0;
    vi.spyOn(state.catalog, 'isComplete', 'get').mockReturnValue(false);
    const completing = vi.spyOn(state.catalog, 'completing').mockImplementation(function* () {
      for (slices = 0; slices < 100; slices++) yield;
    });
    for (let reads = 1; reads <= 2; reads++) {
      await world.registry.list({});
      expect(slices).toBeLessThan(100);
      expect(completing).toHaveBeenCalledTimes(1);
    }
    while (slices < 100) await new Promise((resolve) => setImmediate(resolve));
    // A lookup uses no index, so the first lookups after a restart do not compete with a repair.
    await world.registry.getInstances('svc', {});
    expect(completing).toHaveBeenCalledTimes(1);
    await world.registry.list({});
    expect(completing).toHaveBeenCalledTimes(2);
  });

  test('ends when it times out or its client goes away', async () => {
    let slices = 0;
    vi.spyOn(world.machine.state.catalog, 'selecting').mockImplementation(function* () {
      for (;;) {
        slices++;
        yield;
      }
    });
    let isGone = false;
    const ended: string[] = [];
    const end = (name: string) => (error: Error) => ended.push(`${name}: ${error.message}`);
    const reads = [
      world.registry.list({}, { client: 'leaves', isGone: () => isGone }).catch(end('left')),
      world.registry.list({}, { client: 'stays' }).catch(end('timed out')),
    ];
    while (slices < 10) await world.pass(1);
    expect(ended).toEqual([]);
    isGone = true;
    await reads[0];
    expect(ended).toEqual([expect.stringContaining('left')]);
    await world.pass(5_000);
    await reads[1];
    expect(ended[1]).toContain('timed out: The query did not end within 5000 ms.');
    const last = slices;
    for (let turn = 0; turn < 3; turn++) await world.pass(1);
    expect(slices).toBe(last);
  });

  test('an overview judges a finished job only if another service needs it', async () => {
    for (const name of ['job', 'needed-job']) {
      world.machine.register(name, 'a');
      world.machine.deregister(name, 'a');
    }
    world.machine.register('web', 'a', { dependencies: ['needed-job'] });
    const judging = vi.spyOn(Verdicts.prototype, 'judging');
    onTestFinished(() => judging.mockRestore());
    expect((await world.registry.overview()).value.problems).toMatchObject([
      { service: 'needed-job', kind: 'missing' },
    ]);
    expect(judging).not.toHaveBeenCalledWith('job');
  });

  test('an overview ends at its timeout while the shared work goes on, so that a scrape gets the other metrics', async () => {
    let isSlow = true;
    const slow = vi.spyOn(Verdicts.prototype, 'findingCalls').mockImplementation(function* () {
      while (isSlow) yield;
      return new Map();
    });
    onTestFinished(() => {
      isSlow = false;
      slow.mockRestore();
    });
    const failure = world.registry.overview({ timeoutMs: 50 }).catch((error) => error.message);
    await vi.waitFor(() => expect(slow).toHaveBeenCalled(), patienceMs);
    await world.pass(50);
    expect(await failure).toContain('The query did not end within 50 ms.');
    isSlow = false;
    expect((await world.registry.overview()).value.problems).toEqual([]);
  });

  test('reads before catch-up: that may be stale is refused while this member has never caught up, because nobody knows how old it is', async () => {
    await expect(world.registry.list({}, { consistency: 'stale' })).rejects.toMatchObject({
      code: 'service_unavailable',
      retryAfterSeconds: 1,
    });
  });

  test('empty list after restart: without a leader fails, and never answers with an empty list', async () => {
    world = new RegistryWorld();
    world.led = false;
    const read = world.registry.list({}).catch((error) => error.code);
    for (let i = 0; i < 20; i++) await world.pass(100);
    expect(await read).toBe('service_unavailable');
  });
});

describe('an answer that takes several turns', () => {
  /** Everything that a reader sees changes in every turn, until `reading` is done. */
  async function whileWriting<T>(reading: Promise<T>, show: () => unknown): Promise<{ answer: T; shown: unknown[] }> {
    const shown: unknown[] = [];
    let isOver = false;
    const { machine } = world;
    const write = () => {
      shown[machine.state.position.revision] = show();
      if (isOver) return;
      const turn = shown.length;
      machine.deregister('svc', `i-${turn}`);
      machine.register('svc', `i-${turn + 500}`, { shard: '1', dependencies: [`new-${turn}`] });
      shown[machine.state.position.revision] = show();
      setImmediate(write);
    };
    write();
    const answer = await reading.finally(() => {
      isOver = true;
    });
    return { answer, shown };
  }

  beforeEach(() => {
    for (let i = 0; i < 7_000; i++) world.machine.register('svc', `i-${i}`, { shard: String(i % 2) });
  });

  test('shows the list of its revision, whatever is written meanwhile', async () => {
    const filter = { metadata: { shard: '1' } };
    const { answer, shown } = await whileWriting(world.registry.list({ ...filter, limit: 1_000 }), () => {
      const { instances, total } = world.machine.state.catalog.select(filter, 1_000, 0);
      return { instances: instances.map(toRecord), total };
    });
    expect(shown[answer.revision]).toBeDefined();
    expect(answer.value).toMatchObject(shown[answer.revision] as object);
    expect(world.machine.state.position.revision).toBeGreaterThan(answer.revision + 2);
  });

  test('shows the service of its revision, whatever is written meanwhile', async () => {
    const { answer, shown } = await whileWriting(Promise.resolve(world.registry.getInstances('svc', {})), () =>
      instancesOf(world.machine.state.catalog, 'svc').map(toRecord),
    );
    expect(answer.value).toEqual(shown[answer.revision]);
    expect(world.machine.state.position.revision).toBeGreaterThan(answer.revision + 2);
  });

  test('shows the graph of its revision, whatever is written meanwhile', async () => {
    for (let i = 0; i < 3_000; i++) world.machine.register(`web-${i}`, 'one', { dependencies: [`web-${i + 1}`] });
    const { answer, shown } = await whileWriting(world.registry.dependencies(), () =>
      world.machine.state.catalog.nodes(),
    );
    expect(answer.value.services.map(({ verdict: _, ...node }) => node)).toEqual(shown[answer.revision]);
    expect(answer.value.edges).toHaveLength(answer.value.services.flatMap(({ dependencies }) => dependencies).length);
    expect(world.machine.state.position.revision).toBeGreaterThan(answer.revision + 2);
  });
});

describe('the dependency graph', () => {
  beforeEach(() => {
    for (let i = 0; i < 3_000; i++) world.machine.register(`web-${i}`, 'one', { dependencies: [`web-${i + 1}`] });
  });

  test('is made once for all requests that arrive together', async () => {
    const making = vi.spyOn(GraphMaker.prototype, 'making');
    await Promise.all(Array.from({ length: 10 }, () => world.registry.dependencies()));
    expect(making).toHaveBeenCalledTimes(1);
    making.mockRestore();
  });

  test('is not kept by a request that waits: it gets the latest one', async () => {
    const reserve = async () => {
      world.machine.register('late', 'one');
      await world.registry.dependencies();
    };
    const { revision, value } = await world.registry.dependencies({ reserve });
    expect(revision).toBe(world.machine.state.position.revision);
    expect(value.services.map(({ name }) => name)).toContain('late');
  });

  test('waits until its response may take memory, and is not sent to a client that is gone', async () => {
    const reserve = vi.fn(async () => {});
    await world.registry.dependencies({ reserve });
    expect(reserve).toHaveBeenCalledExactlyOnceWith(expect.toSatisfy((bytes: number) => bytes > 500_000));
    await expect(world.registry.dependencies({ isGone: () => true })).rejects.toMatchObject({
      code: 'service_unavailable',
    });
  });
});
