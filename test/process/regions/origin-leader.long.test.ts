import { expect, onTestFinished, test } from 'vitest';
import { Following, linkWithRoundTrip, restPortsOf } from '../../harness/region-following.ts';
import { Region, until } from './region.ts';

test('the copy gets each change once while the members of its origin are killed in turn', async () => {
  const [eu, us] = await Promise.all([Region.start('eu'), Region.start('us', 3)]);
  const flags = ['--unknown-after', '10m'];
  const following = await Following.prepare(eu.cluster, restPortsOf(us.cluster), { flags });
  onTestFinished(async () => {
    await following.close();
    await Promise.all([eu.cluster.stop(), us.cluster.stop()]);
  });
  following.setLinks(linkWithRoundTrip(80, 20));
  following.start();
  await eu.hasCopied(us, following);
  const before = await eu.revision();

  let registered = 0;
  const registerSome = async (): Promise<void> => {
    for (let i = 0; i < 5; i++) {
      const id = `billing-${registered++}`;
      await until(`the registration of ${id}`, () => us.register('billing', id));
    }
  };
  // The leader is first. One of the three members has the follower's watch.
  const leader = await us.cluster.leader();
  for (const member of [leader, (leader + 1) % 3, (leader + 2) % 3]) {
    await registerSome();
    await us.cluster.kill(member);
    await registerSome();
    await eu.hasCopied(us, following);
    us.cluster.startMember(member);
    await us.cluster.ready();
  }
  expect(await eu.instances('datacenter=us')).toHaveLength(registered);
  expect(await eu.revision()).toBe(before + registered);
});
