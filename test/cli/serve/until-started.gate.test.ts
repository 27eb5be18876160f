import { expect, test } from 'vitest';
import { untilStarted } from '../../../src/cli/serve/until-started.ts';

test.each([
  { member: 'that is ready at once', leaderAtMs: 0, readyAtMs: 0, endMs: 0 },
  { member: 'that catches up for minutes', leaderAtMs: 3_000, readyAtMs: 200_000, endMs: 200_000 },
  { member: 'without a majority', leaderAtMs: Infinity, readyAtMs: Infinity, endMs: 15_000 },
  { member: 'that never catches up', leaderAtMs: 0, readyAtMs: Infinity, endMs: 600_000 },
])('the start of a member $member returns after $endMs ms', async ({ leaderAtMs, readyAtMs, endMs }) => {
  let nowMs = 0;
  const after = (delayMs: number, callback: () => void) => {
    nowMs += delayMs;
    callback();
    return () => {};
  };
  await untilStarted(
    async () => ({ status: nowMs >= readyAtMs ? 'healthy' : 'unhealthy', leader: nowMs >= leaderAtMs ? 'm1' : null }),
    { monotonicMs: () => nowMs, after },
  );
  expect(nowMs).toBe(endMs);
});
