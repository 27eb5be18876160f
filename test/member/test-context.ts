import { pino } from 'pino';
import { initialMembership } from '../../src/consensus/raft/membership.ts';
import { Raft } from '../../src/consensus/raft/raft.ts';
import type { RaftCore } from '../../src/consensus/raft/types.ts';
import { memoryStorage } from '../../src/consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../../src/consensus/transport/memory-transport.ts';
import type { MemberFacilities } from '../../src/member/context/facilities.ts';
import type { MemberContext, Reports } from '../../src/member/context/member-context.ts';
import type { MemberSettings } from '../../src/member/context/settings.ts';
import { emptyState } from '../../src/projections/roster/projected-state.ts';
import { ReportGuard } from '../../src/shared/base/report-guard.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import { systemClock, systemRandom } from '../../src/shared/base/runtime/system-facilities.ts';
import { defaultTtlPolicy } from '../../src/shared/model/lease-times.ts';
import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { testConfig } from '../consensus/raft/harness/fixtures.ts';
import { silentMetrics } from '../harness/silent-metrics.ts';

/** The defaults of a member `a` in a cluster with `b` and `c`. */
export const testSettings: MemberSettings = {
  nodeId: 'a',
  clusterId: 'test',
  initialVoters: ['a', 'b', 'c'],
  joins: false,
  peerAddress: 'a:1',
  tickMs: 10,
  electionTimeoutMs: 100,
  raftHeartbeatMs: 20,
  snapshotEveryEntries: 10_000,
  snapshotEveryBytes: 1e9,
  keepEntries: 100,
  ttlPolicy: defaultTtlPolicy,
  validateDependencies: false,
  requestTimeoutMs: 2_000,
  leaderWaitMs: 1_000,
  maxPendingWrites: 1_000,
  heapLimitBytes: 2 ** 32,
  maxInstances: 1_000_000,
  maxStateBytes: null,
  version: '0.0.0',
  restAddress: '',
  grpcAddress: '',
};

export interface ContextOverrides extends Partial<Omit<MemberContext, 'settings' | 'facilities' | 'raft' | 'send'>> {
  readonly settings?: Partial<MemberSettings>;
  readonly facilities?: Partial<MemberFacilities>;
  /** The methods that the test needs; by default Raft with an empty log. */
  readonly raft?: Partial<RaftCore>;
  /** It sees each message, and the message counts as sent. */
  readonly send?: (...sent: Parameters<MemberContext['send']>) => void;
}

/** The context for the test of one part. What the part sends, proposes or plans has no effect. */
export function testContext({ settings, facilities, raft, send, ...rest }: ContextOverrides = {}): MemberContext {
  const emptyRaft = new Raft(
    { ...testConfig, id: 'a' },
    {
      hardState: { term: 0, votedFor: null, commitIndex: 0 },
      snapshot: { index: 0, term: 0, membership: initialMembership(testSettings.initialVoters) },
      logStart: { index: 0, term: 0 },
      entries: [],
    },
  );
  const context: MemberContext = {
    settings: { ...testSettings, ...settings },
    facilities: {
      clock: systemClock,
      random: systemRandom,
      storage: memoryStorage(),
      transport: new MemoryNetwork((delayMs, deliver) => systemClock.after(delayMs, deliver)).transport('a'),
      logger: pino({ level: 'silent' }),
      metrics: silentMetrics,
      ...facilities,
    },
    raft: (raft ?? emptyRaft) as RaftCore,
    scheduler: new Scheduler(facilities?.clock ?? systemClock),
    guard: new ReportGuard(),
    state: emptyState(),
    standing: emptyRaft.standing(),
    leadsSinceMs: null,
    failure: null,
    nowMs: () => context.facilities.clock.monotonicMs(),
    wholeState: async () => context.state,
    send(to, message) {
      send?.(to, message);
      return true;
    },
    propose() {},
    wake() {},
    noticeStanding() {},
    dropped() {},
    fail(error) {
      throw error;
    },
    ...rest,
  };
  return context;
}

/** By default, all members run the latest release, and report nothing unusual. */
export function testReports(overrides: Partial<Reports> = {}): Reports {
  return {
    smallestHeapBytes: testSettings.heapLimitBytes,
    hears: () => true,
    featureLevelOf: () => latestLevel,
    replacedBy: () => '',
    isDrained: () => false,
    forget() {},
    ...overrides,
  };
}
