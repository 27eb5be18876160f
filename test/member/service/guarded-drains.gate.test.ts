import { expect, onTestFinished, test } from 'vitest';
import { toHostedRegistration } from '../../../src/shared/consul/hosted-registration.ts';
import type { NodeMaintenanceOptions } from '../../../src/shared/model/drains/node-drains.ts';
import { RegistryError } from '../../../src/shared/replicated/errors.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';
import { withholdLog } from '../withhold-log.ts';

const tooFew = { code: 'too_few_instances' };

async function started() {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  await done(cluster.start());
  onTestFinished(() => done(cluster.stop()));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const at = (id = 'a') => cluster.member(id).registry;
  const register = (id: string, metadata = {}, name = 'billing') =>
    done(at().register({ name, id, version: '1.0.0', interfaces: { CLI: 'x' }, metadata }));
  const drain = (id: string, more = {}, options = {}) =>
    done(at().setMaintenance({ name: 'billing', id, draining: true, ...more }, options));
  const drained = async (member = 'a') => {
    const { instances } = (await done(at(member).list({ limit: 100, offset: 0 }))).value;
    return instances.filter(({ draining }) => draining);
  };
  /** @param service `null` for the node's own instance */
  const host = async (node: string, service: Record<string, unknown> | null, maintenance: string | null = null) => {
    const machine = { name: node, address: '10.0.0.7', meta: {}, version: '1.0.0' };
    const hosted = toHostedRegistration({ node: machine, service, checks: [], maintenance });
    await done(at().compat.registerHosted(hosted, {}));
    return { name: hosted.body.name, id: hosted.body.id };
  };
  const drainNode = (node: string, more = {}, options: NodeMaintenanceOptions = {}) =>
    done(at().setNodeMaintenance({ node, draining: true, ...more }, options));
  return { clock, cluster, done, at, register, drain, drained, host, drainNode };
}

// The leader is lost so many steps after the drains were sent, when none, some or all of them are committed.
test.each([null, 1, 3, 6])(
  'of fifty drains at three members, exactly three of ten instances with min_up 7 succeed (leader lost after step %s)',
  async (steps) => {
    const { clock, cluster, done, at, register, drained } = await started();
    for (let each = 0; each < 10; each++) await register(`i${each}`, { min_up: 7 });
    const send = async (request: number): Promise<string | null> => {
      const update = { name: 'billing', id: `i${request % 10}`, draining: true };
      for (let attempt = request; ; attempt++) {
        const member = [...cluster.members.keys()][attempt % cluster.members.size];
        try {
          const { id, revision } = await at(member).setMaintenance(update, { idempotencyKey: `key-${request}` });
          return `${id} ${revision}`;
        } catch (error) {
          if (!(error instanceof RegistryError && (error.retryable || error.code === tooFew.code))) throw error;
          if (!error.retryable) return null;
          await new Promise<void>((resolve) => clock.after(50, resolve));
        }
      }
    };
    const sendAll = () => Promise.all(Array.from({ length: 50 }, (_, request) => send(request)));
    const leader = cluster.leading ?? '';
    const sent = sendAll();
    if (steps !== null) {
      for (let step = 0; step < steps; step++) await new Promise((resolve) => setImmediate(resolve));
      // The leader is cut off first, so that it cannot hand over.
      for (const id of ids) cluster.network.cut(leader, id);
      await done(cluster.stop(leader));
    }
    const results = await done(sent);
    const records = await drained(ids.find((id) => id !== leader));
    expect(records).toHaveLength(3);
    // Five requests name each instance, and a repeated drain succeeds.
    const expected = records.flatMap(({ id, revision }) => Array(5).fill(`${id} ${revision}`));
    expect(results.filter(Boolean).sort()).toEqual(expected);
    expect(await done(sendAll())).toEqual(results);
  },
);

test('a refusal takes no revision, and its idempotency key succeeds once there is room', async () => {
  const { clock, at, register, drain } = await started();
  for (const id of ['a', 'b']) await register(id, { min_up: '1' });
  const first = await drain('a', {}, { idempotencyKey: 'first' });
  const since = expect.toSatisfy((time: string) => Math.abs(clock.wallMs() - Date.parse(time)) < 1_000);
  const details = { not_counting: [{ id: 'a', why: 'draining', since }] };
  await expect(drain('b', {}, { idempotencyKey: 'second' })).rejects.toMatchObject({ ...tooFew, details });
  expect(at().position().revision).toBe(first.revision);
  await drain('a', { draining: false });
  expect(await drain('b', {}, { idempotencyKey: 'second' })).toMatchObject({ draining: true });
  expect(await drain('a', {}, { idempotencyKey: 'first' })).toEqual(first);
});

test('the history names the caller of a drain that needed its force', async () => {
  const { done, at, register, drain } = await started();
  for (const id of ['a', 'b']) await register(id, { min_up: 1 });
  for (const id of ['a', 'b']) await drain(id, { force: true, reason: 'a new disk' }, { actor: 'ops' });
  expect((await done(at().history({ types: ['updated'] }))).value.changes).toMatchObject([
    { actor: 'ops', reason: 'forced below min_up 1: a new disk' },
    { actor: 'ops', reason: 'a new disk' },
  ]);
});

test('after a restart of the registry, drains wait until enough instances have reported', async () => {
  const { cluster, done, at, register, drain } = await started();
  for (const id of ['a', 'b']) await register(id, { min_up: 1 });
  await done(cluster.stop());
  await done(cluster.start());
  await expect(drain('a')).rejects.toMatchObject({ ...tooFew, details: { not_counting: [{ why: 'unknown' }] } });
  await done(at().heartbeat({ name: 'billing', id: 'b' }));
  expect(await drain('a')).toMatchObject({ draining: true });
});

const service = (Name: string, Meta = {}) => ({ Name, Port: 80, Meta });

test('of two restarts of a service without a minimum, one gets its turn, unless its request states 0', async () => {
  const { register, drain } = await started();
  await register('a');
  expect(await drain('a', { restart: true })).toMatchObject({ draining: true });
  await register('b');
  await expect(drain('b', { restart: true })).rejects.toMatchObject({ ...tooFew, details: { min_up: 1 } });
  expect(await drain('b', { restart: true, min_up: 0 })).toMatchObject({ draining: true });
});

test('restarts of nodes take turns for a service without a minimum, but not for an only instance', async () => {
  const { host, drainNode } = await started();
  for (const node of ['db-1', 'db-2']) {
    for (const each of [null, service('postgres'), service(`only-${node}`)]) await host(node, each);
    await host(node, service('cache', { environment: node === 'db-1' ? 'staging' : 'production' }));
  }
  expect(await drainNode('db-1', { restart: true })).toMatchObject({ draining: true });
  const refusal = { ...tooFew, details: { service: 'postgres', min_up: 1 } };
  await expect(drainNode('db-2', { restart: true })).rejects.toMatchObject(refusal);
  expect(await drainNode('db-2')).toMatchObject({ draining: true });
});

test('a node drains all its instances or none', async () => {
  const { host, drainNode, drained } = await started();
  const keys = [await host('db-1', service('cache')), await host('db-1', null)];
  keys.push(await host('db-1', service('postgres', { min_up: '1' })));
  await expect(drainNode('db-1')).rejects.toMatchObject({ ...tooFew, details: { service: 'postgres' } });
  await host('db-2', service('postgres'));
  await expect(drainNode('db-1', { min_up: 1 })).rejects.toMatchObject({ ...tooFew, details: { service: 'cache' } });
  expect(await drained()).toEqual([]);
  await host('db-2', service('cache'));
  expect(await drainNode('DB-1', { min_up: 1 })).toMatchObject({ draining: true, instances: keys });
  await expect(drainNode('db-2')).rejects.toMatchObject(tooFew);
  expect(await drained()).toMatchObject(keys);
  await drainNode('db-2', { force: true });
  expect(await drained()).toHaveLength(5);
  await expect(drainNode('db-3')).rejects.toMatchObject({ code: 'service_not_found', field: 'node' });
});

test.each([true, false])(
  'a service that comes to a node during the request changes with the node (draining: %s)',
  async (draining) => {
    const { host, drainNode, drained } = await started();
    // At one of these steps, the registration enters the log before the drain, but the member has not applied it yet.
    for (let steps = 0; steps < 8; steps++) {
      const node = `db-${steps}`;
      await host(node, null);
      await drainNode(node, { draining: !draining });
      const changing = drainNode(node, { draining }, { idempotencyKey: node });
      for (let step = 0; step < steps; step++) await new Promise((resolve) => setImmediate(resolve));
      await Promise.all([host(node, service('postgres')), changing]);
    }
    expect(await drained()).toHaveLength(draining ? 16 : 0);
  },
);

test('a caller who must not change one instance of a node changes none', async () => {
  const { host, drainNode, drained } = await started();
  await host('db-1', service('cache', { manifest_environment: 'staging' }));
  await host('db-1', service('postgres'));
  await expect(drainNode('db-1', {}, { limitsFor: () => ['staging'] })).rejects.toMatchObject({ code: 'forbidden' });
  expect(await drained()).toEqual([]);
  await drainNode('db-1', {}, { limitsFor: ({ name }) => (name === 'cache' ? ['staging'] : undefined) });
  expect(await drained()).toHaveLength(2);
});

test.each([true, false])(
  "an operator's drain of a node and the agent's maintenance do not end each other (the agent ends first: %s)",
  async (isOfAgent) => {
    const { host, drainNode, drained } = await started();
    await host('db-1', service('cache'));
    for (const agentBegins of [true, false]) {
      await drainNode('db-1', {}, { isOfAgent: agentBegins });
      await drainNode('db-1', {}, { isOfAgent: !agentBegins });
      await drainNode('db-1', { draining: false }, { isOfAgent });
      expect((await drained()).map(({ maintenance = false }) => maintenance)).toEqual([!isOfAgent]);
      await drainNode('db-1', { draining: false }, { isOfAgent: !isOfAgent });
      expect(await drained()).toEqual([]);
    }
  },
);

test("Consul's maintenance is guarded, except for a new instance that begins in it", async () => {
  const { done, at, host } = await started();
  const postgres = service('postgres', { min_up: '2' });
  const [serving, fresh] = [await host('db-1', postgres), await host('db-2', postgres, 'repair')];
  await expect(done(at().compat.drain(serving, 'repair', {}))).rejects.toMatchObject(tooFew);
  await done(at().compat.drain(fresh, 'repair', {}));
});

test('each holder of a drain ends only its own part, and a plain undo spares only the agent', async () => {
  const { done, at, host, drain, drainNode, drained } = await started();
  const key = await host('db-1', service('billing'));
  const holders = {
    operator: (draining: boolean) => drain(key.id, { draining }),
    restart: (draining: boolean) => drain(key.id, { draining, restart: true }),
    node: (draining: boolean) => drainNode('db-1', { draining }),
    reboot: (draining: boolean) => drainNode('db-1', { draining, restart: true }),
    agent: (draining: boolean) => done(at().compat.drain(key, draining ? 'repair' : null, {})),
  };
  const endedByOthers: string[] = [];
  for (const [first, ofFirst] of Object.entries(holders)) {
    for (const [second, ofSecond] of Object.entries(holders).filter(([name]) => name !== first)) {
      await ofFirst(true);
      await ofSecond(true);
      await ofSecond(false);
      if ((await drained()).length === 0) endedByOthers.push(`${second} ends ${first}`);
      await ofFirst(false);
      expect(await drained()).toEqual([]);
    }
  }
  expect(endedByOthers).toEqual([
    'operator ends restart',
    'operator ends node',
    'operator ends reboot',
    'node ends reboot',
  ]);
});

test("the drain of a restart applies to a hosted service's next registration", async () => {
  const { done, at, host, drain, drained } = await started();
  const key = await host('db-1', service('billing'));
  await drain(key.id, { restart: true });
  await done(at().deregister(key));
  await host('db-1', service('billing'));
  expect(await drained()).toMatchObject([key]);
});

test('the drain of a restart outlasts a deregistration and a cold start, until it is ended', async () => {
  const { clock, cluster, done, at, register, drain, drained } = await started();
  const all = ['ordinary', 'parked', 'restarted', 'self-draining', 'undone'];
  for (const id of all) await register(id, { min_up: 0 });
  for (const id of ['ordinary', 'parked']) await drain(id);
  for (const id of all.slice(1)) await drain(id, { restart: true });
  await drain('self-draining');
  for (const id of all) await done(at().deregister({ name: 'billing', id }));
  await done(cluster.stop());
  await done(cluster.start());
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const undo = { draining: false };
  await expect(drain('undone', undo, { environments: ['staging'] })).rejects.toMatchObject({ code: 'forbidden' });
  await drain('undone', undo);
  for (const id of all) await register(id);
  expect((await drained()).map(({ id }) => id)).toEqual(['parked', 'restarted', 'self-draining']);
  for (const id of all) await drain(id, { ...undo, restart: true });
  expect(await drained()).toMatchObject([{ id: 'parked' }]);
});

test('another write does not wait for a flood of drains of a node', async () => {
  const { done, at, register, host } = await started();
  await host('db-1', null);
  let finished = 0;
  const drains = Array.from({ length: 40 }, () =>
    at()
      .setNodeMaintenance({ node: 'db-1', draining: true })
      .then(() => finished++),
  );
  await done(Promise.race(drains));
  await register('other');
  expect(finished).toBeLessThan(20);
  await done(Promise.all(drains));
});

// A cluster at level 10 cannot remember the refusal, so there the caller must not get one.
test.each(['an instance', 'a node'])(
  'a drain of %s that a lagging member sends twice has one outcome',
  async (what) => {
    const { clock, cluster, done, at, register, drain, drained, host } = await started();
    await done(cluster.member('a').transferLeader('a'));
    const key = await host('h1', { Name: 'billing', Port: 80 });
    await register('other', { min_up: 1 });
    await drain('other');
    await drained('c');
    const release = withholdLog(cluster, 'c');
    const sent =
      what === 'a node'
        ? at('c').setNodeMaintenance({ node: 'h1', draining: true })
        : at('c').setMaintenance({ ...key, draining: true });
    const response = sent.catch((error) => error);
    await clock.pass(100);
    await drain('other', { draining: false });
    await done(cluster.member('a').transferLeader('b'));
    await clock.pass(200);
    release();
    expect(await done(response)).toMatchObject(tooFew);
    expect(await drained()).toEqual([]);
  },
);

test('a drain that its caller has repeated at another member has one outcome', async () => {
  const { clock, cluster, done, at, register, drain, drained } = await started();
  await done(cluster.member('a').transferLeader('a'));
  for (const id of ['x', 'y']) await register(id, { min_up: 1 });
  await drain('y');
  await drained('c');
  const release = withholdLog(cluster, 'c');
  cluster.network.cut('c', 'a');
  const options = { idempotencyKey: 'once' };
  const abandoned = at('c')
    .setMaintenance({ name: 'billing', id: 'x', draining: true }, options)
    .catch((error) => error);
  await expect(drain('x', {}, options)).rejects.toMatchObject(tooFew);
  await drain('y', { draining: false });
  await done(cluster.member('a').transferLeader('b'));
  await clock.pass(200);
  release();
  await done(abandoned);
  expect(await drained()).toEqual([]);
  expect(await drain('x', {}, options)).toMatchObject({ draining: true });
});

test("the end of Consul's maintenance does not end the drain of a run", async () => {
  const { register, drain, drained, done, at } = await started();
  const ofRun = { restart: true, run: { id: 'run' } };
  await register('one');
  await drain('one', ofRun);
  for (const reason of ['deployment', null]) await done(at().compat.drain({ name: 'billing', id: 'one' }, reason, {}));
  expect(await drained()).toHaveLength(1);
  await drain('one', { ...ofRun, draining: false });
  expect(await drained()).toEqual([]);
});

test.each(['an instance', 'a node'])(
  'the last response to the drain of %s is true at a member that was behind',
  async (target) => {
    const { clock, cluster, done, at, host, drained } = await started();
    const leader = cluster.leading ?? '';
    const [slow, behind] = ids.filter((id) => id !== leader);
    const key = await host('db-1', service('billing', { min_up: '1' }));
    await clock.pass(500);
    const options = { idempotencyKey: 'the-key' };
    const attempt = (member = '') => {
      const call =
        target === 'a node'
          ? at(member).setNodeMaintenance({ node: 'db-1', draining: true }, options)
          : at(member).setMaintenance({ ...key, draining: true }, options);
      return done(
        call.then(
          () => 'drained',
          ({ code }) => code,
        ),
      );
    };
    let isCut = true;
    cluster.network.deliveryRule = (from, to, { type }) => {
      if (isCut && to === behind && type === 'append-request') return [];
      return [from === slow && type === 'forward-commands' ? 8_000 : 0];
    };
    expect(await attempt(leader)).toBe(tooFew.code);
    await done(at(leader).register({ name: 'billing', id: 'second', version: '1.0.0', interfaces: { CLI: 'x' } }));
    await drained(slow);
    expect(await attempt(slow)).toBe('outcome_unknown');
    clock.after(100, () => {
      isCut = false;
    });
    expect(await attempt(behind)).toBe('outcome_unknown');
    await clock.pass(8_000);
    expect(await drained(leader)).toMatchObject([key]);
    expect(await attempt(behind)).toBe('drained');
  },
);
