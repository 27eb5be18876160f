import { expect, onTestFinished, test } from 'vitest';
import { burstCommands } from '../../../src/member/log/heartbeat-pace.ts';
import { HandClock } from '../hand-clock.ts';
import { MemoryCluster } from '../memory-cluster.ts';

test('a busy member delays only the heartbeats that can spare the time', async () => {
  const clock = new HandClock();
  const cluster = new MemoryCluster({}, clock);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  let { registry, locks } = cluster.member(cluster.leading ?? '');
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  const register = (id: string, heartbeat_interval: number, unhealthy_after: number) => {
    const ttl = { heartbeat_interval, unhealthy_after, remove_after: 60 };
    return done(registry.register({ name: 'web', id, version: '1.0.0', interfaces: { REST: 'http://10.0.0.1' }, ttl }));
  };
  const statusOf = async (id: string) =>
    (await done(Promise.resolve(registry.getInstances('web', {})))).value.find((each) => each.id === id)?.status;
  let senders = 0;
  const heartbeat = (id: string) => registry.heartbeat({ name: 'web', id }, { sender: `host-${senders++}` });
  /** Uses up the commands that the member may begin at once, and then makes the call. */
  const waits = async (call: () => Promise<unknown>) => {
    for (let command = 0; command <= burstCommands; command++)
      await done(registry.heartbeat({ name: 'web', id: 'ordinary' }));
    const beganMs = clock.monotonicMs();
    await done(call());
    return clock.monotonicMs() - beganMs > 50;
  };

  await register('ordinary', 10, 30);
  await register('late', 1, 5);
  await clock.pass(3_200, 50);
  expect(await waits(() => heartbeat('ordinary'))).toBe(true);
  expect(await waits(() => heartbeat('late'))).toBe(false);
  expect(await waits(() => heartbeat('late'))).toBe(true);

  await register('short', 1, 3);
  expect(await waits(() => heartbeat('short'))).toBe(false);

  const claim = { name: 'report', claim_id: 'first'.padEnd(16, '-') };
  await done(locks.claim({ ...claim, owner: 'first' }));
  expect(await waits(() => locks.renew(claim, { sender: 'holder' }))).toBe(false);

  await clock.pass(6_000, 50);
  expect(await statusOf('late')).toBe('unhealthy');
  expect(await waits(() => heartbeat('late'))).toBe(false);

  await register('returning', 10, 30);
  await clock.during(cluster.stop(), 'the stop');
  await clock.during(cluster.start(), 'the restart');
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  ({ registry } = cluster.member(cluster.leading ?? ''));
  expect(await statusOf('returning')).toBe('unknown');
  expect(await waits(() => heartbeat('returning'))).toBe(true);
});
