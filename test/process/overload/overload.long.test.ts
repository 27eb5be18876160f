import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished, test } from 'vitest';
import { patientRequests, startCluster } from '../../harness/cluster.ts';
import { call } from '../../harness/rest.ts';

test('all members report since when a slow follower delays the lease clock, and stop when it is well again', async () => {
  const cluster = await startCluster({
    hasDefaultTimers: true,
    env: { ...patientRequests, MANIFEST_ELECTION_TIMEOUT_MS: '3000' },
  });
  onTestFinished(() => cluster.stop());
  const leader = await cluster.leader();
  const [slow, other] = [(leader + 1) % 3, (leader + 2) % 3];
  const reason = async (i: number) => (await call(cluster.url(i), 'GET', '/v1/health')).body.reason ?? '';
  const metric = async (name: string) => {
    const { body } = await call(cluster.url(other), 'GET', '/v1/metrics');
    return Number(new RegExp(`^manifest_${name} (\\S+)`, 'm').exec(body)?.[1]);
  };

  // As a CPU quota does it.
  let isSlow = true;
  const slowing = (async () => {
    while (isSlow) {
      await cluster.kill(slow, 'SIGSTOP');
      await sleep(900);
      await cluster.kill(slow, 'SIGCONT');
      await sleep(100);
    }
  })();
  try {
    const warning = new RegExp(`Failure detection is slow since (\\S+), because heartbeats wait at node-${slow + 1}`);
    await expect.poll(() => reason(other)).toMatch(warning);
    const [, since = ''] = warning.exec((await cluster.status(leader)).advice ?? '') ?? [];
    expect(await metric('lease_clock_slow_since_seconds')).toBe(Date.parse(since) / 1_000);
    await expect.poll(() => metric('lease_clock_speed')).toBeLessThan(0.75);
  } finally {
    isSlow = false;
    await slowing;
  }
  await expect.poll(() => reason(other)).not.toContain('Failure detection is slow');
});
