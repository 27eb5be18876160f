import type { MemberMetrics } from '../../src/member/context/member-metrics.ts';

export const silentMetrics: MemberMetrics = {
  writeCompleted() {},
  eventLoopDelay() {},
  expired() {},
  electionStarted() {},
  leaderChanged() {},
  snapshotTaken() {},
  forwarded() {},
  reportFailed() {},
};
