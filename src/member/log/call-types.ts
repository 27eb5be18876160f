import type { NodeId } from '../../consensus/raft/types.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';

export interface CallLimits {
  readonly maxPendingWrites: number;
  /**
   * The limit for the estimated memory of the writes. The `memoryShare` of a command's rule says how much of it the
   * command may use.
   */
  readonly maxPendingBytes: number;
  readonly requestTimeoutMs: number;
  readonly leaderWaitMs: number;
}

/** What this member knows at the moment. */
export interface LogProgress {
  readonly leaderId: NodeId | null;
  readonly isLeader: boolean;
  readonly term: number;
  readonly appliedIndex: number;
  /** Whether this member was removed from the cluster. */
  readonly hasLeft: boolean;
}

export interface Resolvers<Result> {
  resolve(result: Result): void;
  fail(error: RegistryError): void;
}
