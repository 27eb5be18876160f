import { afterEach, expect, test } from 'vitest';
import type { ServedRegistry } from '../../src/shared/model/service.ts';
import { waitFor } from '../harness/wait-for.ts';
import { HandClock } from './hand-clock.ts';
import { ids, MemoryCluster } from './memory-cluster.ts';

let cluster: MemoryCluster;
afterEach(() => cluster.stop());

const record = (name: string, id: string) => ({ name, id, version: '1.0.0', interfaces: { CLI: name } });

async function statusesAt(registry: ServedRegistry): Promise<string[]> {
  const { value } = await registry.list({});
  return value.instances.map(({ id, status }) => `${id} ${status}`);
}

test('a write through any member is read from every other at once', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  for (const writer of ids) {
    const { lease_id, created } = await cluster.member(writer).registry.register(record('svc', `from-${writer}`));
    expect(created).toBe(true);
    for (const reader of ids) {
      const { value } = await cluster.member(reader).registry.getInstances('svc', { instance_id: `from-${writer}` });
      expect(value.map((found) => found.lease_id)).toEqual([lease_id]);
    }
  }
});

test('the history of every member records who asked for each change', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const { registry } = cluster.member('b');
  const one = { name: 'svc', id: 'one' };
  await registry.register(record('svc', 'one'), { client: '10.0.0.1' });
  await registry.register(record('svc', 'two'), { client: '10.0.0.2' });
  await registry.update({ ...one, version: '2.0.0' }, { client: '10.0.0.3' });
  await registry.setMaintenance({ ...one, draining: true }, { client: '10.0.0.4' });
  await registry.deregister(one, { client: '10.0.0.5', idempotencyKey: 'key' });
  // The same write from another address.
  await registry.deregister(one, { client: '10.0.0.6', idempotencyKey: 'key' });
  await registry.deregister({ name: 'svc', id: 'two' }, { isMember: true });
  for (const id of ids) {
    const actors = async (grouped: boolean) =>
      (await cluster.member(id).registry.history({ grouped })).value.changes.map(({ actor }) => actor).reverse();
    expect(await actors(false)).toEqual([1, 2, 3, 4, 5].map((host) => `10.0.0.${host}`).concat('member b'));
    expect((await actors(true)).slice(0, 2)).toEqual([null, '10.0.0.3']);
  }
});

test('heartbeats renew a lease, and return the reason if the lease does not exist', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const { registry } = cluster.member('b');
  await registry.register(record('svc', 'one'));
  const { lease_id } = await registry.register(record('svc', 'one'));
  const target = { name: 'svc', id: 'one' };
  expect(await cluster.member('c').registry.heartbeat({ ...target, lease_id })).toMatchObject({ status: 'up' });
  await expect(registry.heartbeat({ ...target, lease_id: lease_id - 1 })).rejects.toMatchObject({
    code: 'lease_mismatch',
  });
  await expect(registry.heartbeat({ ...target, lease_id: lease_id + 1 })).rejects.toMatchObject({
    code: 'lease_mismatch',
  });
  await expect(registry.heartbeat({ name: 'svc', id: 'two' })).rejects.toMatchObject({ code: 'service_not_found' });
  await registry.deregister(target);
  await expect(cluster.member('a').registry.heartbeat(target)).rejects.toMatchObject({
    code: 'service_gone',
    message: expect.stringContaining("'one' of service 'svc' is no longer registered"),
  });
  const { renewed, failed } = await registry.heartbeats([target, { name: 'svc', id: 'two' }]);
  expect([renewed, failed.map(({ error }) => error)]).toEqual([0, ['service_gone', 'service_not_found']]);
});

test('concurrent updates of one instance through different members are all kept', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const target = { name: 'svc', id: 'one' };
  const { lease_id } = await cluster.member('a').registry.register({ ...record('svc', 'one'), metadata: { old: 1 } });
  const updates = Array.from({ length: 4 }, (_, i) => {
    const { registry } = cluster.member(ids[i % ids.length] ?? '');
    return registry.update({ ...target, lease_id, metadata: { [`key-${i}`]: i, old: null } });
  });
  await Promise.all(updates);
  const { value } = await cluster.member('b').registry.getInstances('svc', {});
  const metadata = { 'key-0': 0, 'key-1': 1, 'key-2': 2, 'key-3': 3 };
  expect(value).toMatchObject([{ lease_id, status: 'up', version: '1.0.0' }]);
  expect(value[0]?.metadata).toEqual(metadata);
  const { registry } = cluster.member('c');
  const mismatch = { code: 'lease_mismatch' };
  await expect(registry.update({ ...target, lease_id: lease_id + 1, version: '2.0.0' })).rejects.toMatchObject(
    mismatch,
  );
  await expect(registry.update({ name: 'svc', id: 'two' })).rejects.toMatchObject({ code: 'service_not_found' });
});

test('a hundred concurrent heartbeats through a follower become a handful of entries', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const leader = await cluster.leader();
  const follower = cluster.member(ids.find((id) => id !== leader) ?? '');
  for (let i = 0; i < 100; i++) await follower.registry.register(record('svc', `i${i}`));
  const before = follower.status().commitIndex;
  await Promise.all(Array.from({ length: 100 }, (_, i) => follower.registry.heartbeat({ name: 'svc', id: `i${i}` })));
  // A clock entry or two may have come in between.
  expect(follower.status().commitIndex - before).toBeLessThan(10);
});

test('a stopped leader hands over first, and nobody turns unknown', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const leader = await cluster.leader();
  await cluster.member(leader).registry.register(record('svc', 'one'));
  const term = cluster.member(leader).status().term;
  await cluster.stop(leader);
  const next = await cluster.leader();
  expect(cluster.member(next).status().term).toBe(term + 1);
  expect(await statusesAt(cluster.member(next).registry)).toEqual(['one up']);
});

test('after all members were down every instance is unknown until it reports', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  await cluster.member('a').registry.register(record('svc', 'one'));
  await cluster.member('a').registry.register(record('svc', 'two'));
  await cluster.stop();
  await cluster.start();
  for (const id of ids) expect(await statusesAt(cluster.member(id).registry)).toEqual(['one unknown', 'two unknown']);
  await cluster.member('c').registry.heartbeat({ name: 'svc', id: 'two' });
  expect(await statusesAt(cluster.member('a').registry)).toEqual(['one unknown', 'two up']);
});

test('a member that was down while the log was compacted is brought level by a snapshot', async () => {
  cluster = new MemoryCluster({ snapshotEveryEntries: 50, keepEntries: 5 });
  await cluster.start();
  const leader = await cluster.leader();
  const down = ids.find((id) => id !== leader) ?? '';
  await cluster.stop(down);
  const { registry } = cluster.member(leader);
  const metadata = { description: 'x'.repeat(400) };
  for (let i = 0; i < 300; i++) await registry.register({ ...record('svc', `i${i}`), metadata });
  await cluster.start(down);
  const { value } = await cluster.member(down).registry.list({ limit: 1 });
  expect(value.total).toBe(300);
  expect(cluster.member(down).status().logStart.index).toBeGreaterThan(100);
  const hashes = await waitFor(
    async () => {
      const states = await Promise.all(
        [...cluster.members.values()].map(async (member) => (await member.cluster.status({ stateHash: true })).state),
      );
      const [first] = states;
      return states.every(({ applied_index }) => applied_index === first?.applied_index) ? states : undefined;
    },
    { what: 'all members at one index', everyMs: 3 },
  );
  expect(new Set(hashes.map(({ hash }) => hash)).size).toBe(1);
});

test('a fleet that only sends heartbeats gets snapshots, although its heartbeats share few entries', async () => {
  cluster = new MemoryCluster({ snapshotEveryEntries: 500, keepEntries: 5 });
  await cluster.start();
  const member = cluster.member(await cluster.leader());
  const keys = Array.from({ length: 200 }, (_, i) => ({ name: 'svc', id: `i${i}` }));
  await Promise.all(keys.map(({ name, id }) => member.registry.register(record(name, id))));
  for (let round = 0; round < 51; round++) await member.registry.heartbeats(keys);
  await waitFor(async () => member.status().logStart.index > 0 || undefined, { what: 'a snapshot' });
  expect(member.status().appliedIndex).toBeLessThan(500);
});

test('node id reuse: a member that lost its disk waits and explains what to do, and the others go on', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  await cluster.member('a').registry.register(record('svc', 'one'));
  const leader = await cluster.leader();
  const lost = ids.find((id) => id !== leader) ?? '';
  await cluster.stop(lost);
  cluster.disks.get(lost)?.empty();
  await cluster.start(lost);
  const advice = new RegExp(
    `another data directory.*replace ${lost}, which loses no data: run "chora-manifest member replace ${lost}`,
  );
  await expect(cluster.member(lost).registry.list({})).rejects.toThrow(advice);
  await expect(cluster.member(lost).registry.register(record('svc', 'two'))).rejects.toThrow(advice);
  expect(await cluster.member(lost).cluster.health()).toMatchObject({
    status: 'unhealthy',
    reason: expect.stringMatching(advice),
  });
  expect(await statusesAt(cluster.member(leader).registry)).toEqual(['one up']);
  expect(await cluster.member(leader).cluster.health()).toMatchObject({
    status: 'healthy',
    reason: expect.stringContaining(`${lost} started with a new data directory`),
  });
});

test('a cluster of one that is started with more peers keeps its data, and the new members wait', async () => {
  cluster = new MemoryCluster();
  await cluster.startWith(['a'], 'a');
  await cluster.member('a').registry.register(record('svc', 'one'));
  await cluster.stop('a');
  await cluster.start();
  const { registry, cluster: view } = cluster.member('a');
  await registry.register(record('svc', 'two'));
  expect(await statusesAt(registry)).toEqual(['one unknown', 'two up']);
  expect(await view.health()).toMatchObject({
    status: 'healthy',
    reason: expect.stringContaining('To add them to the cluster, start them with --join true.'),
  });
  for (const id of ['b', 'c']) {
    await expect(cluster.member(id).registry.list({})).rejects.toThrow('a already belongs to a cluster of a');
    await waitFor(
      async () => {
        const { members } = await cluster.member(id).cluster.status();
        return members.map(({ role }) => role).join() === 'leader,waiting,waiting' || undefined;
      },
      { what: `${id} to show that a runs` },
    );
  }
  await cluster.stop('a');
  cluster.disks.get('a')?.empty();
  await cluster.start('a');
  await cluster.leader();
  await cluster.member('b').registry.register(record('svc', 'three'));
  for (const id of ids) expect(await statusesAt(cluster.member(id).registry)).toEqual(['three up']);
  const identities = await Promise.all(
    ids.map(async (id) => (await cluster.member(id).cluster.status()).cluster_identity),
  );
  expect(new Set(identities).size).toBe(1);
  expect(identities[0]).toMatch(/^[0-9a-f]{32}$/);
});

test('a member whose disk fails ends, and the others go on', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const leader = await cluster.leader();
  cluster.disks.get(leader)?.failNextWrite(new Error('ENOSPC: no space left on device'));
  const survivor = ids.find((id) => id !== leader) ?? '';
  await cluster.member(survivor).registry.register(record('svc', 'one'));
  expect((await cluster.member(leader).failed).message).toMatch(/is full/);
  expect(await statusesAt(cluster.member(survivor).registry)).toEqual(['one up']);
});

test('with a majority gone, writes and reads end with service_unavailable or outcome_unknown and never hang', async () => {
  cluster = new MemoryCluster();
  await cluster.start();
  const leader = await cluster.leader();
  const [first = '', second = ''] = ids.filter((id) => id !== leader);
  await cluster.stop(first, second);
  const { registry } = cluster.member(leader);
  const write = await registry.register(record('svc', 'one')).catch((error) => error.code);
  const read = await registry.list({}).catch((error) => error.code);
  expect(['service_unavailable', 'outcome_unknown']).toContain(write);
  expect(read).toBe('service_unavailable');
});

test('a member that was paused rejects writes that may have waited in its sockets, and renews leases', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const { registry } = cluster.member(ids.find((id) => id !== cluster.leading) ?? '');
  const target = { name: 'svc', id: 'one' };
  await clock.during(registry.register(record('svc', 'one')), 'a registration');
  const writes = (): Promise<unknown>[] => [registry.register(record('svc', 'one')), registry.deregister(target)];
  const rejection = { code: 'service_unavailable', message: expect.stringContaining('was paused') };

  // As long as a busy event loop.
  clock.pause(600);
  await clock.during(registry.register(record('svc', 'two')), 'a registration after a short delay');
  clock.pause(5_000);
  for (const write of writes()) await expect(write).rejects.toMatchObject(rejection);
  await clock.pass(500);
  for (const write of writes()) await expect(write).rejects.toMatchObject(rejection);
  await clock.during(registry.heartbeat(target), 'a heartbeat');
  const arrivedMs = clock.monotonicMs();
  await clock.pass(600);
  for (const write of writes()) await clock.during(write, 'a write');
  // It waited for its turn meanwhile.
  await expect(registry.register(record('svc', 'one'), { arrivedMs })).rejects.toMatchObject(rejection);
  await clock.during(cluster.stop(), 'the stop');
});

test('a member that was paused for more than 60 s vouches for nothing, even before its first tick', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const paused = cluster.member(ids.find((id) => id !== cluster.leading) ?? '');
  await clock.during(paused.registry.list({}), 'a read');
  expect(paused.status().vouches).toBe(true);

  const read = paused.registry.list({}).catch(() => {});
  clock.pause(61_000);
  // Messages are read before timers run. The response of the leader is one.
  await waitFor(async () => !paused.status().vouches || undefined, { what: 'the member to notice the pause' });
  await clock.during(read, 'the read');
  await clock.pass(2_000);
  expect(paused.status().vouches).toBe(true);
  await clock.during(cluster.stop(), 'the stop');
});

test('a member that loses contact with the leader ends its watches and held queries when it turns unhealthy', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const cut = ids.find((id) => id !== cluster.leading) ?? '';
  const { registry, cluster: status } = cluster.member(cut);
  await clock.during(registry.list({}), 'a read');

  const ends: Record<string, unknown> = {};
  const endOf = (name: string, work: Promise<unknown>) =>
    work.then(
      () => {
        ends[name] = 'ended';
      },
      (error) => {
        ends[name] = error;
      },
    );
  const watch = async (consistency: 'linearizable' | 'stale') => {
    for await (const _ of registry.watch({ services: ['web'] }, { consistency }));
  };
  void endOf('watch', watch('linearizable'));
  void endOf('stale watch', watch('stale'));
  void endOf(
    'held query',
    Promise.resolve(registry.getInstances('web', {}, { longPoll: { after: 0, waitMs: 60_000 } })),
  );
  await clock.pass(2_000);
  expect(ends).toEqual({});

  for (const other of ids.filter((id) => id !== cut)) {
    cluster.network.cut(other, cut);
    cluster.network.cut(cut, other);
  }
  const afterMs = await clock.until(() => 'watch' in ends && 'held query' in ends, 'the end of the watch');
  expect(afterMs).toBeGreaterThan(2_500);
  expect(afterMs).toBeLessThan(7_000);
  const reason = { code: 'service_unavailable', details: { reason: 'cut_off' } };
  expect(ends).toEqual({ watch: expect.objectContaining(reason), 'held query': expect.objectContaining(reason) });
  expect((await status.health()).status).toBe('unhealthy');
  await clock.during(cluster.stop(), 'the stop');
});

test('all members name the one whose clock is wrong', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  cluster.clockAheadMs.set('b', 3_600_000);
  await clock.during(cluster.start(), 'the start');
  const logged = () => cluster.logged.map((line) => JSON.parse(line)).filter(({ msg }) => /^The clock of/.test(msg));
  await clock.until(() => logged().length === ids.length, 'a warning of each member');
  expect(logged().map(({ node }) => node)).toEqual(expect.arrayContaining(ids));
  for (const { msg } of logged()) expect(msg).toMatch(/^The clock of b differs .* are wrong while b leads\.$/);
  expect(Math.abs(cluster.member('a').cluster.clockOffsetMs)).toBeLessThan(5_000);
  await clock.during(cluster.stop(), 'the stop');
});

test('all members name the one whose disk hangs, and another one leads', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const slow = cluster.leading ?? '';
  const gate = cluster.disks.get(slow)?.gate();
  const written = cluster.member(slow).registry.register(record('svc', 'one'));
  written.catch(() => {});
  const warned = () =>
    ids.filter((id) =>
      cluster.logged.some((line) => line.includes(`"node":"${id}"`) && line.includes(`disk of ${slow} is`)),
    );
  await clock.until(() => warned().length === ids.length, 'a warning of each member');
  expect(cluster.leading).not.toBe(slow);
  gate?.open();
  await clock.during(cluster.stop(), 'the stop');
});

test('a member that was stopped is unreachable at once, so that nobody restarts the next one too early', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  const tolerated = async () => (await cluster.member('a').cluster.status()).failures_tolerated;
  await clock.pass(2_500);
  expect(await tolerated()).toBe(1);
  await clock.during(cluster.stop('c'), 'the stop of c');
  expect(await tolerated()).toBe(0);
  await clock.during(cluster.stop(), 'the stop');
});

test('all members report that the cluster often loses its leader, but not after handovers, and count each new leader once', async () => {
  const clock = new HandClock();
  cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  const changes = () => ids.map((id) => cluster.leaderChanges.get(id));
  const advice = () => Promise.all(ids.map(async (id) => (await cluster.member(id).cluster.status()).advice));
  await clock.pass(1_000);
  expect(changes()).toEqual([1, 1, 1]);
  for (const next of [...ids, ...ids]) await clock.during(cluster.member(next).transferLeader(next), 'a handover');
  await clock.pass(2_000);
  expect(await advice()).toEqual([null, null, null]);
  for (let failure = 1; failure <= 4; failure++) {
    const lost = cluster.leading ?? '';
    const [before = 0] = changes();
    for (const id of ids) if (id !== lost) cluster.network.cut(lost, id);
    await clock.until(() => ids.some((id) => id !== lost && cluster.member(id).status().role === 'leader'), 'a leader');
    cluster.network.heal();
    await clock.pass(2_000);
    expect(changes()).toEqual(Array(3).fill(before + 1));
  }
  expect(await advice()).toEqual(Array(3).fill(expect.stringContaining('lost its leader more than 3 times')));
  await clock.during(cluster.stop(), 'the stop');
});
