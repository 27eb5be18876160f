import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../server/api/dns/dns-member.ts';
import { useVirtualTime } from '../../virtual-time.ts';

useVirtualTime();

test('an idle member ends a handover that nobody confirms', async () => {
  const { member, clock, register, stop } = await startMember();
  onTestFinished(stop);
  const { registry } = member;
  const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 600 };
  // A lease counts from the last tick, and the clock stands at that tick.
  const beganMs = clock.monotonicMs();
  await register('jobs', 'old', '10.0.0.1:80', { permanent: false, candidate: true, confirms_handover: true, ttl });
  await register('jobs', 'next', '10.0.0.2:80', { candidate: true });
  await registry.deregister({ name: 'jobs', id: 'old' });
  const leaders = async () => (await registry.getInstances('jobs', { leader: true })).value.map(({ id }) => id);
  for (let step = 0; step < 60 && (await leaders()).length === 0; step++) await clock.advance(100);
  expect(await leaders()).toEqual(['next']);
  expect(clock.monotonicMs() - beganMs).toBeGreaterThanOrEqual(3_000);
});
