import type { NodeId } from '../../consensus/raft/types.ts';
import type { ForwardCommands, ForwardRejected } from '../../consensus/transport/transport.ts';
import type { Clock, Random } from '../../shared/base/clock.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import type { Command, CommandResult } from '../../shared/replicated/machine.ts';
import { type ClientCommand, encodeCommand } from '../../state/registry/commands.ts';
import { isAttemptAfter } from '../../state/registry/drains/attempts.ts';
import { errorFrom, noLeader, outcomeUnknown, overloaded } from './call-errors.ts';
import type { CallLimits, LogProgress, Resolvers } from './call-types.ts';
import { type Rule, ruleOf } from './command-rules.ts';
import { maxEntriesMissed } from './proposals.ts';
import type { AppliedWrite } from './replicated-log.ts';

/**
 * The limits of one message to the leader. A single command may exceed them. The leader proposes a message as one
 * block.
 */
const maxCommandsPerMessage = 256;
const maxBytesPerMessage = 64 * 1024;

/** A write is sent at once while at most this many writes are in progress. */
const fewWrites = 8;

/** A command on its way into the log. Its id is the request id. */
interface PendingWrite {
  readonly id: string;
  readonly callers: Resolvers<CommandResult>[];
  readonly command: ClientCommand;
  readonly rule: Rule<ClientCommand>;
  readonly bytes: Uint8Array;
  readonly memoryBytes: number;
  readonly submittedMs: number;
  readonly deadlineMs: number;
  isSent: boolean;
  /** Since when the write has been waiting for a leader, or `null` while a leader has it. */
  leaderlessSinceMs: number | null;
  /**
   * The number of sent copies that may still reach the log. While there is such a copy, a failure is `outcome_unknown`.
   */
  copiesOut: number;
  /** The index that this member had applied when it sent the first of these copies. */
  sentAtIndex: number;
}

/**
 * The commands that this member has not applied yet. A write is sent to the leader, and ends when this member has applied
 * its entry. If it is lost or sent back, it is sent again at the next tick with the same request id.
 */
export class PendingWrites {
  readonly #position: LogProgress;
  readonly #limits: CallLimits;
  readonly #clock: Clock;
  /** All writes by their request id, in the order of their arrival. */
  readonly #writes = new Map<string, PendingWrite>();
  /** Writes to be sent next. */
  readonly #outgoing = new Set<PendingWrite>();
  /**
   * Whether the outgoing writes must be sent now, because they include heartbeats or may have waited for a whole tick.
   */
  #isUrgent = false;
  /** The estimated memory of all writes. */
  #usedBytes = 0;
  /** The leader to which the sent writes went. */
  #leader: Pick<LogProgress, 'leaderId' | 'term'> = { leaderId: null, term: 0 };
  readonly #bootId: string;
  #requests = 0;

  constructor(position: LogProgress, limits: CallLimits, clock: Clock, random: Random) {
    this.#position = position;
    this.#limits = limits;
    this.#clock = clock;
    this.#bootId = random.hex(16);
  }

  add(command: ClientCommand, timeoutMs: number, caller: Resolvers<CommandResult>, requestId?: string): void {
    const id = requestId ?? `${this.#bootId}-${(this.#requests++).toString(36)}`;
    const rule = ruleOf(command);
    const memoryBytes = rule.memoryOf(command);
    // A client repeated its request while the first one is in progress.
    const earlier = this.#writes.get(id);
    if (earlier) {
      earlier.callers.push(caller);
      return;
    }
    if (!this.#hasRoom(rule, memoryBytes)) {
      caller.fail(overloaded());
      return;
    }
    const nowMs = this.#clock.monotonicMs();
    const write: PendingWrite = {
      id,
      callers: [caller],
      command,
      rule,
      bytes: encodeCommand(id, command),
      memoryBytes,
      submittedMs: nowMs,
      deadlineMs: nowMs + timeoutMs,
      isSent: false,
      leaderlessSinceMs: nowMs,
      copiesOut: 0,
      sentAtIndex: 0,
    };
    this.#writes.set(id, write);
    this.#outgoing.add(write);
    this.#usedBytes += memoryBytes;
  }

  #hasRoom({ share, memoryShare }: Rule<ClientCommand>, memoryBytes: number): boolean {
    const { maxPendingWrites, maxPendingBytes } = this.#limits;
    if (this.#writes.size >= maxPendingWrites * share) return false;
    return this.#writes.size === 0 || this.#usedBytes + memoryBytes <= maxPendingBytes * memoryShare;
  }

  /** Lets the next iteration send the outgoing writes, even if they could gather for a larger message. */
  hurry(): void {
    this.#isUrgent = true;
  }

  /** Returns the messages to send to the leader now. There are none while this member knows no leader. */
  take(): ForwardCommands[] {
    const { leaderId, term, appliedIndex } = this.#position;
    if (leaderId !== this.#leader.leaderId || term !== this.#leader.term) this.#takeBack();
    this.#leader = { leaderId, term };
    if (!this.maySend) return [];
    this.#isUrgent = false;
    // After a pause, this may run before the next tick.
    const nowMs = this.#clock.monotonicMs();
    for (const write of this.#outgoing) this.#endIfOverdue(write, nowMs);
    const writes = inSendingOrder([...this.#outgoing]);
    this.#outgoing.clear();
    for (const write of writes) {
      write.isSent = true;
      write.leaderlessSinceMs = null;
      if (write.copiesOut++ === 0) write.sentAtIndex = appliedIndex;
    }
    return messagesOf(writes, appliedIndex);
  }

  /**
   * A message costs as much as ten writes. So while many writes are in progress, new writes gather until there are as
   * many of them.
   */
  get maySend(): boolean {
    const { size } = this.#outgoing;
    const underWay = this.#writes.size - size;
    return size > 0 && (this.#isUrgent || underWay <= Math.max(fewWrites, size)) && this.#position.leaderId !== null;
  }

  #takeBack(): void {
    for (const write of this.#writes.values()) {
      if (!write.isSent) continue;
      write.isSent = false;
      write.leaderlessSinceMs = this.#clock.monotonicMs();
      this.#outgoing.add(write);
    }
  }

  /** Handles writes that the leader has sent back. An earlier copy of such a write may still be in the leader's log. */
  rejected({ requestIds, appliedIndex, error }: ForwardRejected): void {
    for (const requestId of requestIds) {
      const write = this.#writes.get(requestId);
      // A rejection from before the first copy was sent belongs to an earlier attempt with the same idempotency key.
      if (!write?.isSent || appliedIndex < write.sentAtIndex) continue;
      // The write waits for the next tick and not only for the next iteration, so that two members do not pass it back and
      // forth.
      write.isSent = false;
      write.copiesOut--;
      write.leaderlessSinceMs ??= this.#clock.monotonicMs();
      if (error) this.#fail(write, errorFrom(error));
    }
  }

  /**
   * Takes back a message that `take` has just returned, and that never left this member. Its writes are sent again at
   * the next tick. Their earlier copies still count.
   */
  dropped({ commands }: ForwardCommands): void {
    for (const { requestId } of commands) {
      const write = this.#writes.get(requestId);
      if (!write) continue;
      write.isSent = false;
      write.copiesOut--;
    }
  }

  /** Messages to or from `peer` were lost, maybe a write or its rejection. */
  unreachable(peer: NodeId): void {
    if (peer === this.#leader.leaderId) for (const write of this.#writes.values()) write.isSent = false;
  }

  /**
   * A snapshot replaced entries that were not applied here, maybe those of writes that wait. They are sent again, unless the registry
   * may have forgotten them and would apply them twice.
   */
  restored(): void {
    for (const write of this.#writes.values()) {
      write.isSent = false;
      const isForgotten = write.copiesOut > 0 && this.#position.appliedIndex - write.sentAtIndex > maxEntriesMissed;
      if (isForgotten && write.command.type !== 'heartbeats') this.#fail(write, outcomeUnknown());
    }
  }

  /** @returns how long the write took; `null` if no caller of this member has its result now */
  applied({ requestId, command, result }: AppliedWrite): number | null {
    const write = this.#writes.get(requestId);
    if (!write) return null;
    if ((result.type === 'done' && isOtherAttempt(command, write.command)) || isAttemptAfter(write.command, result)) {
      // This attempt can still succeed. It is sent again, because the leader may have skipped it as a copy.
      write.isSent = false;
      return null;
    }
    this.#remove(write);
    for (const caller of write.callers) caller.resolve(result);
    return this.#clock.monotonicMs() - write.submittedMs;
  }

  /** Fails the writes that have waited too long, and sends again what may have been lost. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#isUrgent = true;
    for (const write of this.#writes.values()) {
      if (!write.isSent) this.#outgoing.add(write);
      this.#endIfOverdue(write, nowMs);
    }
  }

  #endIfOverdue(write: PendingWrite, nowMs: number): void {
    const isLeaderless =
      write.leaderlessSinceMs !== null && nowMs - write.leaderlessSinceMs >= this.#limits.leaderWaitMs;
    if (isLeaderless || nowMs >= write.deadlineMs) this.#fail(write, noLeader(this.#position.hasLeft));
  }

  failAll(error: RegistryError): void {
    for (const write of this.#writes.values()) this.#fail(write, error);
  }

  /** Fails the callers with `certain`. If a copy of a write may be in a log, they get `outcome_unknown` instead. */
  #fail(write: PendingWrite, certain: RegistryError): void {
    this.#remove(write);
    const error = write.copiesOut > 0 ? outcomeUnknown() : certain;
    for (const caller of write.callers) caller.fail(error);
  }

  #remove(write: PendingWrite): void {
    this.#writes.delete(write.id);
    this.#outgoing.delete(write);
    this.#usedBytes -= write.memoryBytes;
  }
}

function messagesOf(writes: readonly PendingWrite[], appliedIndex: number): ForwardCommands[] {
  const messages: ForwardCommands[] = [];
  let commands: { requestId: string; command: Uint8Array }[] = [];
  let sizeBytes = Number.POSITIVE_INFINITY;
  for (const { id, bytes } of writes) {
    if (commands.length === maxCommandsPerMessage || sizeBytes + bytes.length > maxBytesPerMessage) {
      commands = [];
      sizeBytes = 0;
      messages.push({ type: 'forward-commands', appliedIndex, commands });
    }
    commands.push({ requestId: id, command: bytes });
    sizeBytes += bytes.length;
  }
  return messages;
}

/** All attempts of a conditional write with an idempotency key have the same request id. Each is based on another read. */
function isOtherAttempt(applied: Command, own: ClientCommand): boolean {
  if (applied.type !== 'register' || own.type !== 'register') return false;
  return applied.updatesRevision !== own.updatesRevision || applied.replaces !== own.replaces;
}

/**
 * Sorts writes for the leader. The commands with the largest share of the limits come first, so that heartbeats and
 * deregistrations still find room under load. A write never overtakes an earlier write for the same instance, because a
 * deregistration would then find nothing, and the instance would stay. The same holds for a claim and for a session.
 */
function inSendingOrder(writes: readonly PendingWrite[]): readonly PendingWrite[] {
  if (writes.every(({ rule }) => rule === writes[0]?.rule)) return writes;
  const lastPriorities = new Map<string, number>();
  const prioritized = writes.map((write) => {
    const { share, subjectOf } = write.rule;
    const subject = subjectOf(write.command);
    if (subject === null) return { write, priority: share };
    const priority = Math.min(share, lastPriorities.get(subject) ?? share);
    lastPriorities.set(subject, priority);
    return { write, priority };
  });
  return prioritized.sort((one, other) => other.priority - one.priority).map(({ write }) => write);
}
