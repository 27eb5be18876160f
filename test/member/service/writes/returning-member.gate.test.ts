import { afterEach, beforeEach, expect, test } from 'vitest';
import { HandClock } from '../../hand-clock.ts';
import { ids, MemoryCluster } from '../../memory-cluster.ts';
import { withholdLog } from '../../withhold-log.ts';

let clock: HandClock;
let cluster: MemoryCluster;

function register(member: string, id: string): Promise<unknown> {
  const record = { name: 'orders', id, version: '1.0.0', interfaces: { REST: 'http://127.0.0.1:9000' } };
  return cluster.member(member).registry.register(record, { client: 'shop' });
}

function renew(member: string, id: string): Promise<unknown> {
  return clock.during(cluster.member(member).registry.heartbeat({ name: 'orders', id }), 'The heartbeat');
}

/** Restarts a follower that has missed a write, and that gets no entries until `release` is called. */
async function followerReturns() {
  const follower = ids.find((id) => id !== cluster.leading) ?? '';
  await clock.during(cluster.stop(follower), 'The stop');
  await clock.during(register(cluster.leading ?? '', 'missed'), 'The missed write');
  const release = withholdLog(cluster, follower);
  await clock.during(cluster.start(follower), 'The restart');
  return { follower, release };
}

beforeEach(async () => {
  clock = new HandClock();
  cluster = new MemoryCluster({ requestTimeoutMs: 5_000, leaderWaitMs: 1_500 }, clock);
  await clock.during(cluster.start(), 'The start');
  for (const id of ids) await clock.during(register(id, 'first'), 'The first write');
});

afterEach(() => clock.during(cluster.stop(), 'The stop'));

test('a member that is slow to catch up refuses a write soon, and the write has no effect', async () => {
  const { follower, release } = await followerReturns();
  await expect(clock.during(register(follower, 'refused'), 'The write', 1_000)).rejects.toMatchObject({
    code: 'service_unavailable',
    message: expect.stringContaining('catching up'),
    retryAfterSeconds: 1,
  });
  release();
  await renew(follower, 'missed');
  await clock.during(register(follower, 'later'), 'The later write');
  await expect(renew(follower, 'refused')).rejects.toMatchObject({ code: 'service_not_found' });
});

test('a member that catches up in half a second carries out the write that has waited', async () => {
  const { follower, release } = await followerReturns();
  const written = register(follower, 'waiting');
  await clock.pass(500);
  release();
  await clock.during(written, 'The write');
  expect(await renew(follower, 'waiting')).toMatchObject({ status: 'up' });
});

test('after a restart of the whole cluster, writes wait for the election and for a slow catch-up', async () => {
  await clock.during(cluster.stop(), 'The stop');
  const release = withholdLog(cluster, 'a');
  withholdLog(cluster, 'b');
  await clock.during(cluster.start('a'), 'The restart');
  const early = register('a', 'early');
  await clock.pass(400);
  await clock.during(cluster.start('b'), 'The restart');
  const written = Promise.all([early, register('b', 'late')]);
  await clock.pass(2_000);
  release();
  await clock.during(written, 'The writes');
  for (const id of ['early', 'late']) expect(await renew('a', id)).toMatchObject({ status: 'up' });
});

test('writes that wait for the election keep their order', async () => {
  await clock.during(cluster.stop(), 'The stop');
  const release = withholdLog(cluster, 'a');
  withholdLog(cluster, 'b');
  for (const id of ['a', 'b']) await clock.during(cluster.start(id), 'The restart');
  const sent: number[] = [];
  const applied: number[] = [];
  const writes: Promise<unknown>[] = [];
  for (let number = 0; number < 150; number++) {
    sent.push(number);
    writes.push(register('a', `write-${number}`).then(() => applied.push(number)));
    await clock.pass(7);
  }
  release();
  await clock.during(Promise.all(writes), 'The writes');
  expect(applied).toEqual(sent);
});
