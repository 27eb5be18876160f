import { expect, onTestFinished, test } from 'vitest';
import { startMember } from '../../api/dns/dns-member.ts';

test('an idle member ends a handover that nobody confirms', async () => {
  const { member, clock, register, stop } = await startMember();
  onTestFinished(stop);
  const { registry } = member;
  const ttl = { heartbeat_interval: 1, unhealthy_after: 3, remove_after: 600 };
  await register('jobs', 'old', '10.0.0.1:80', { permanent: false, candidate: true, confirms_handover: true, ttl });
  await register('jobs', 'next', '10.0.0.2:80', { candidate: true });
  await registry.deregister({ name: 'jobs', id: 'old' });
  const leaders = async () => (await registry.getInstances('jobs', { leader: true })).value.map(({ id }) => id);
  let waitedMs = 0;
  for (; waitedMs < 6_000 && (await leaders()).length === 0; waitedMs += 100) await clock.advance(100);
  expect(await leaders()).toEqual(['next']);
  expect(waitedMs).toBeGreaterThanOrEqual(3_000);
});
