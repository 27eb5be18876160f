import type { Scheduler } from '../../base/runtime/scheduler.ts';
import type { Command } from '../../model/machine.ts';
import type { NodeId, RaftCore, RaftStanding } from '../../raft/types.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { PeerMessage } from '../../transport/transport.ts';
import type { MemberEnvironment } from './environment.ts';
import type { MemberSettings } from './settings.ts';

/** What all parts of a member share. A part that needs another part gets that object too: see `Parts`. */
export interface MemberContext {
  readonly settings: MemberSettings;
  readonly environment: MemberEnvironment;
  readonly raft: RaftCore;
  readonly scheduler: Scheduler;
  /** A snapshot from the leader replaces it, so do not keep it. */
  state: RegistryState;
  /** As the member noticed it last. */
  standing: RaftStanding;
  /** By the wall clock; `null` if this member does not lead. */
  leadsSinceMs: number | null;
  /** Why this member cannot go on. */
  failure: Error | null;
  /** On the monotonic clock. */
  nowMs(): number;
  /** The state when no entry is applied only in part. @throws RegistryError when this member stops within an entry */
  wholeState(): Promise<RegistryState>;
  /** `to` can be this member, if it leads. */
  send(to: NodeId, message: PeerMessage): void;
  /** Proposes a command of the leader itself. Raft may refuse it, so the caller repeats it later. */
  propose(command: Command): void;
  /** Plans a turn of the replica. */
  wake(): void;
  /** Updates `standing`: the role, the leader or the members may have changed. */
  noticeStanding(): void;
  /** Ends this member, because its store or an invariant failed. */
  fail(error: unknown): void;
  /** Logs a message that no correct member sends. */
  dropped(peer: NodeId, reason: string): void;
}

/** What the members, this one included, have reported of themselves. */
export interface Reports {
  /** Of all members that run: each of them holds the whole state. */
  readonly smallestHeapBytes: number;
  /** Whether messages of this member arrive. */
  hears(id: NodeId): boolean;
  /** The greatest feature level that it supports; `null` if it is not known to run. */
  featureLevelOf(id: NodeId): number | null;
  /** The member whose place this one takes; empty for none, and `null` until it has reported. */
  replacedBy(id: NodeId): NodeId | null;
  isDrained(id: NodeId): boolean;
  /** Drops the reports of members that left. */
  forget(hasLeft: (id: NodeId) => boolean): void;
}
