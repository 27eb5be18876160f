import type { MemberMetrics } from '../../src/node/context/member-metrics.ts';

export const silentMetrics: MemberMetrics = {
  writeCompleted() {},
  eventLoopDelay() {},
  expired() {},
  electionStarted() {},
  leaderChanged() {},
  snapshotTaken() {},
  forwarded() {},
};
