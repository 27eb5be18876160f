import { expect, test } from 'vitest';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const target = { name: 'svc', id: 'one' };

test('a late copy of an earlier attempt does not make an update fail with 503 that was carried out', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({ requestTimeoutMs: 5_000, electionTimeoutMs: 1_000 }, clock);
  await clock.during(cluster.start(), 'the start');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const leaderId = cluster.leading ?? '';
  const followerId = ids.find((id) => id !== leaderId) ?? '';
  const leader = cluster.member(leaderId).registry;
  const follower = cluster.member(followerId).registry;
  await clock.during(leader.register({ ...target, version: '1.0.0', interfaces: { CLI: 'svc' } }), 'the registration');
  const version = async () => (await clock.during(leader.list({}), 'a read')).value.instances[0]?.version;

  // The first attempt, its copy, and the second attempt. Then the follower receives everything late.
  const delaysMs = [20, 60, 100];
  let forwarded = 0;
  cluster.network.deliveryRule = (_from, to, { type }) => {
    if (type === 'forward-commands') return [delaysMs[forwarded++] ?? 0];
    return [to === followerId && forwarded === delaysMs.length ? 500 : 0];
  };
  const update = follower.update({ ...target, version: '2.0.0' }, { idempotencyKey: 'a1b2' }).catch((error) => error);
  await clock.until(() => forwarded === 1, 'the first attempt');
  // A broken connection causes the copy, and another update the second attempt.
  cluster.network.cut(followerId, leaderId);
  const read = follower.list({});
  await clock.pass(5);
  cluster.network.heal();
  const other = leader.update({ ...target, metadata: { description: 'other' } });
  await clock.until(() => forwarded === 3, 'the second attempt');
  await clock.pass(150);
  expect(await version()).toBe('2.0.0');

  // A third attempt would be rejected now.
  clock.pause(2_000);
  expect(await clock.during(update, 'the update')).toMatchObject({ version: '2.0.0' });
  await clock.during(Promise.all([read, other]), 'the other requests');
  await clock.during(cluster.stop(), 'the stop');
});
