import type { Clock } from '../../shared/base/clock.ts';
import { delay } from '../../shared/base/clock.ts';
import type { HealthReport } from '../../shared/model/service.ts';

type Health = Pick<HealthReport, 'status' | 'leader' | 'reason'>;

const checkEveryMs = 100;

/** A member finds a running majority well within this time. */
const maxLeaderlessMs = 15_000;

/** This is shorter than `TimeoutStartSec` in manifest.service, so that systemd never kills a member that catches up. */
const maxCatchUpMs = 600_000;

/**
 * Waits until a member is ready, so that the next member can be restarted. A member without a majority waits only
 * briefly, because the other members may be started only after its own start has returned.
 * @returns the member's health when the wait has ended
 */
export async function untilStarted(
  healthOf: () => Promise<Health>,
  clock: Pick<Clock, 'monotonicMs' | 'after'>,
): Promise<Health> {
  const beganMs = clock.monotonicMs();
  let leaderSeenMs = beganMs;
  for (;;) {
    const health = await healthOf();
    const nowMs = clock.monotonicMs();
    if (health.leader) leaderSeenMs = nowMs;
    const isOverdue = nowMs - leaderSeenMs >= maxLeaderlessMs || nowMs - beganMs >= maxCatchUpMs;
    if (health.status === 'healthy' || isOverdue) return health;
    await delay(clock, checkEveryMs);
  }
}
