import type { NodeId, RaftCore, RaftStanding } from '../../consensus/raft/types.ts';
import type { PeerMessage } from '../../consensus/transport/transport.ts';
import type { ProjectedState } from '../../projections/roster/projected-state.ts';
import type { ReportGuard } from '../../shared/base/report-guard.ts';
import type { Scheduler } from '../../shared/base/runtime/scheduler.ts';
import type { Command } from '../../shared/replicated/machine.ts';
import type { MemberFacilities } from './facilities.ts';
import type { MemberSettings } from './settings.ts';

/** What all parts of a member share. A part that needs another part gets that object too: see `Parts`. */
export interface MemberContext {
  readonly settings: MemberSettings;
  readonly facilities: MemberFacilities;
  readonly raft: RaftCore;
  readonly scheduler: Scheduler;
  /** Catches the errors of the parts that only feed reports. The state has a guard of its own. */
  readonly guard: ReportGuard;
  /** The registry's state. Do not keep a reference to it, because a snapshot from the leader replaces the object. */
  state: ProjectedState;
  /** The member's Raft role, term, leader and membership as of the last call of `noticeStanding`. */
  standing: RaftStanding;
  /** When this member became the leader, by the wall clock; `null` if it is not the leader. */
  leadsSinceMs: number | null;
  /** The fatal error that stopped this member; `null` while the member works. */
  failure: Error | null;
  /** Returns the time on the monotonic clock. */
  nowMs(): number;
  /**
   * Waits until no log entry is half applied, and returns the state.
   * @throws RegistryError if this member stops in the middle of an entry
   */
  wholeState(): Promise<ProjectedState>;
  /**
   * Sends a message to a member. A leader may also send a message to itself.
   * @returns false only if the message can never arrive
   */
  send(to: NodeId, message: PeerMessage): boolean;
  /** Proposes a command that the leader itself issues. Raft may reject it, so the caller must repeat it later. */
  propose(command: Command): void;
  /** Schedules a run of the `Replica`, which stores, sends and applies what Raft has produced. */
  wake(): void;
  /** Updates `standing`. Call it whenever the role, the leader or the membership may have changed. */
  noticeStanding(): void;
  /** Stops this member because its storage failed or an invariant was violated. */
  fail(error: unknown): void;
  /** Logs that a peer's message was ignored because it violates the protocol. */
  dropped(peer: NodeId, reason: string): void;
}

/** What all members, including this member, have reported about themselves. */
export interface Reports {
  /** The smallest heap limit among the running members. It limits the state, because each member holds all of it. */
  readonly smallestHeapBytes: number;
  /** Returns whether reports from the member `id` have arrived recently. */
  hears(id: NodeId): boolean;
  /** Returns the highest feature level that the member supports; `null` if the member is not known to run. */
  featureLevelOf(id: NodeId): number | null;
  /**
   * Returns the member that `id` is going to replace. The result is empty for none, and `null` until `id` has reported.
   */
  replacedBy(id: NodeId): NodeId | null;
  isDrained(id: NodeId): boolean;
  /** Drops the reports of members that left. */
  forget(hasLeft: (id: NodeId) => boolean): void;
}
