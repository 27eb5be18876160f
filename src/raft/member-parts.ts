import type { ApplyCursor } from './applying.ts';
import type { RaftLog } from './log.ts';
import type { MembershipHistory } from './membership.ts';
import type { Persistence } from './persistence.ts';
import type { RaftConfig, SnapshotMeta } from './types.ts';

/** What a member keeps whatever its role. */
export interface MemberParts {
  readonly config: RaftConfig;
  readonly log: RaftLog;
  readonly persistence: Persistence;
  readonly cursor: ApplyCursor;
  readonly memberships: MembershipHistory;
  /** Replaces log, membership and, once durable, the state by a snapshot. */
  readonly installSnapshot: (snapshot: SnapshotMeta) => void;
}
