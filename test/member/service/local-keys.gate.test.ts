import { expect, onTestFinished, test } from 'vitest';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import type { ServedOptions } from '../../../src/shared/model/service.ts';
import { type KeyOperation, type KeysQuery, maxValueBytes } from '../../../src/shared/replicated/keys/keys.ts';
import type { SessionRequest } from '../../../src/shared/replicated/keys/sessions.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const set = (key: string, value = Buffer.from('x')) => ({ verb: 'set', key, value, flags: '0' }) as const;
const one = (key: string) => ({ key, isPrefix: false });
const tree = (key: string) => ({ key, isPrefix: true });

async function started(settings: Partial<MemberSettings> = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster(settings, clock);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const [follower = '', other = ''] = ids.filter((id) => id !== cluster.leading);
  const { keys } = cluster.member(follower);
  const write = (operations: KeyOperation[], options: ServedOptions = {}) =>
    clock.during(keys.transact(operations, options), 'a write');
  const read = (query: KeysQuery, options: ServedOptions = {}, id = follower) =>
    clock.during(cluster.member(id).keys.read(query, options), 'a read');
  const block = async (query: KeysQuery, options: ServedOptions = {}, signal?: AbortSignal) => {
    const longPoll = { after: (await read(query)).index, waitMs: 20_000, signal };
    const poll: { outcome?: unknown } = {};
    const waiting = keys.waiters.size;
    const note = (outcome: unknown) => Object.assign(poll, { outcome });
    keys.read(query, { ...options, longPoll }).then(note, note);
    await clock.until(() => keys.waiters.size > waiting, 'the blocking read');
    return poll;
  };
  return { clock, cluster, follower, other, keys, write, read, block };
}

test('the largest value passes through a follower, and through a snapshot to a member that was away', async () => {
  const { clock, cluster, other, write, read } = await started({ snapshotEveryEntries: 5, keepEntries: 1 });
  await clock.during(cluster.stop(other), 'the stop');
  const value = Buffer.alloc(maxValueBytes, Buffer.from([0, 10, 255]));
  await write([set('large', value)]);
  const leader = cluster.member(cluster.leading ?? '');
  const { lastIndex } = leader.status();
  for (let count = 0; count < 20; count++) await write([set(`small/${count}`)]);
  await clock.until(() => leader.status().snapshotIndex > lastIndex + 5, 'a snapshot');
  await clock.during(cluster.start(other), 'the start');
  await clock.until(() => cluster.member(other).keys.used.keys === 21, 'the keys');
  const { entries } = await read(one('large'), {}, other);
  expect(value.equals(entries[0]?.value ?? Buffer.alloc(0))).toBe(true);
  await expect(write([set('large', Buffer.alloc(maxValueBytes + 1))])).rejects.toMatchObject({
    code: 'payload_too_large',
  });
});

test('a transaction returns its entries in order, with values only for reads', async () => {
  const { write, keys, read } = await started();
  const result = await write([set('a'), { verb: 'delete', key: 'b' }, { verb: 'get-tree', key: '' }]);
  expect(result.isApplied && result.entries.map(({ key, value }) => [key, value.length])).toEqual([
    ['a', 0],
    ['a', 1],
  ]);
  expect(await write([{ verb: 'check-index', key: 'a', index: 2 ** 64 }])).toMatchObject({
    failures: [{ position: 0, what: expect.stringContaining('index is stale') }],
  });
  await expect(write([set('\ud800')])).rejects.toMatchObject({ code: 'validation_error' });
  expect(keys.used.keys).toBe(1);
  expect((await read(one('a'))).stalenessMs).toBeNull();
  expect((await read(one('a'), { consistency: 'stale' })).stalenessMs).toBeGreaterThanOrEqual(0);
});

test('a write with an idempotency key is applied once', async () => {
  const { write, read } = await started();
  const first = await write([set('a')], { idempotencyKey: 'k' });
  await write([{ verb: 'delete', key: 'a' }]);
  expect(await write([set('a')], { idempotencyKey: 'k' })).toEqual(first);
  expect((await read(one('a'))).entries).toEqual([]);
});

test('a blocking read ends with a change of its own keys, or when its time is over', async () => {
  const { clock, keys, write, block } = await started();
  await write([set('a/1'), set('b/1'), set('c')]);
  const [key, prefix, missing, idle] = [
    await block(one('a/1')),
    await block(tree('b/')),
    await block(one('d')),
    await block(one('c')),
  ];
  await write([set('a/10'), set('b'), set('c')]);
  await clock.pass(100);
  expect([key, prefix, missing, idle]).toEqual([{}, {}, {}, {}]);
  await write([{ verb: 'delete-tree', key: 'a' }, set('b/2'), set('d')]);
  await clock.pass(100);
  expect([key, prefix, missing].map(({ outcome }) => outcome)).toMatchObject([
    { entries: [] },
    { entries: [{ key: 'b/1' }, { key: 'b/2' }] },
    { entries: [{ key: 'd' }] },
  ]);
  expect(idle).toEqual({});
  await clock.pass(22_000);
  expect(idle.outcome).toMatchObject({ entries: [{ key: 'c' }] });
  expect(keys.waiters.size).toBe(0);
});

test('a blocking read ends when its client leaves, or its member is cut off or stops', async () => {
  const { clock, cluster, follower, block } = await started();
  const client = new AbortController();
  const left = await block(one('a'), {}, client.signal);
  const linearizable = await block(one('a'));
  const stale = await block(one('a'), { consistency: 'stale' });
  client.abort();
  await clock.until(() => left.outcome !== undefined, 'the end of the read');
  await clock.during(cluster.stop(...ids.filter((id) => id !== follower)), 'the stop');
  await clock.pass(10_000);
  expect([linearizable, stale]).toEqual([{ outcome: expect.objectContaining({ details: { reason: 'cut_off' } }) }, {}]);
  await clock.during(cluster.stop(follower), 'the stop');
  await clock.pass(1);
  expect(stale.outcome).toMatchObject({ message: expect.stringContaining('stopping') });
});

test('a full store refuses growth and names the quota, and accepts it again after a deletion', async () => {
  const { write, keys } = await started({ maxStateBytes: 400_000 });
  await write([set('a', Buffer.alloc(60_000))]);
  await expect(write([set('small'), set('b', Buffer.alloc(60_000))])).rejects.toMatchObject({
    code: 'rate_limit_exceeded',
    message: expect.stringContaining('100000 bytes'),
  });
  expect(keys.used.keys).toBe(1);
  await write([{ verb: 'delete', key: 'a' }]);
  expect(await write([set('b', Buffer.alloc(60_000))])).toMatchObject({ isApplied: true });
});

/** Starts a cluster with a session, and fills its store with plain writes. */
async function filled(settings: Partial<MemberSettings>) {
  const all = await started(settings);
  const terms = { ttlText: '', lifeMs: null, lockDelayNs: 0, behavior: 'delete', nodeChecks: [], checks: [] } as const;
  const session = { id: 's', name: '', node: 'a', creator: '', ...terms };
  await all.clock.during(all.cluster.member(all.follower).sessions.create(session, {}), 'the session');
  const fits = (key: string) => all.write([set(key)]).then(Boolean, () => false);
  for (let count = 0; await fits(`plain/${count}`); count++);
  return { ...all, lock: (key: string) => ({ ...set(key), verb: 'lock', session: 's' }) as const };
}

test.each([
  [{ maxKeys: 20 }, 'it may have 20 keys'],
  [{ maxStateBytes: 48_000 }, '12000 bytes'],
])('a store that is full with %j keeps a small reserve for locks', async (settings, problem) => {
  const { write, lock } = await filled(settings);
  await expect(write([lock('leader'), set('plain')])).rejects.toThrow(problem);
  expect(await write([lock('leader')])).toMatchObject({ isApplied: true });
  await expect(write([lock('second'), lock('third'), lock('fourth')])).rejects.toThrow(problem);
});

test.each([
  ['sessions of a day', 86_400_000, 'delete', true, 126],
  ['sessions of a minute', 120_000, 'delete', true, 132],
  ['sessions of a minute that leave their keys', 120_000, 'release', true, 132],
  ['one session without a TTL', null, 'release', false, 129],
  ['one short session', 60_000, 'release', false, 135],
] as const)('elections get their keys after %s filled the store', async (_title, lifeMs, behavior, areMany, stored) => {
  const { clock, cluster, other, write } = await started({ maxKeys: 120 });
  const terms = { name: '', node: 'a', creator: '', ttlText: '', lockDelayNs: 0, nodeChecks: [], checks: [] };
  const lockKey = async (key: string, session: Pick<SessionRequest, 'id' | 'lifeMs' | 'behavior'>) => {
    await clock.during(cluster.member(other).sessions.create({ ...terms, ...session }, {}), 'the session');
    return write([{ ...set(key), verb: 'lock', session: session.id }]).then(Boolean, () => false);
  };
  let results = 0;
  while (await lockKey(`result-${results}`, { id: `filler-${areMany ? results : 0}`, lifeMs, behavior })) results++;
  expect(results).toBe(stored);
  for (const [id, lifeMs] of Object.entries({ scheduler: 600_000, patroni: 30_000, untimed: null }))
    expect(await lockKey(id, { id, lifeMs, behavior: 'delete' }), id).toBe(true);
});

test('a stale transaction reads without a majority, and reports its age', async () => {
  const { clock, cluster, follower, write } = await started();
  await write([set('a')]);
  await clock.pass(2_000);
  await clock.during(cluster.stop(...ids.filter((id) => id !== follower)), 'the stop');
  await clock.pass(5_000);
  const result = await write([{ verb: 'get', key: 'a' }], { consistency: 'stale' });
  expect(result).toMatchObject({ entries: [{ key: 'a' }] });
  expect(result.stalenessMs).toBeGreaterThanOrEqual(5_000);
});

test('reads reserve the memory of their response, and a transaction does so before it writes', async () => {
  const { write, read, keys } = await started();
  await write([set('a', Buffer.alloc(50_000))]);
  const reserved: number[] = [];
  const reserve = (bytes: number) => void reserved.push(bytes);
  await read(tree(''), { reserve });
  await read({ ...tree(''), namesOnly: true }, { reserve });
  expect(reserved.map((bytes) => bytes > 50_000)).toEqual([true, false]);
  const refusing = { reserve: () => Promise.reject(new Error('no memory')) };
  await expect(write([set('b'), { verb: 'get', key: 'a' }], refusing)).rejects.toThrow('no memory');
  expect(keys.used.keys).toBe(1);
});
