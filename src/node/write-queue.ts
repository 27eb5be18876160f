import { createHash } from 'node:crypto';
import type { NodeId } from '../raft/types.ts';
import { type ClientCommand, decodeClientCommand } from '../registry/commands.ts';
import { isErrorCode, RegistryError } from '../registry/errors.ts';
import { sortedJson } from '../registry/json-values.ts';
import type { ApplyOutcome, Command, CommandResult } from '../registry/machine.ts';
import type { ForwardCommands, ForwardedError, ForwardRejected } from '../transport/transport.ts';
import { maxEntriesMissed, overloaded, shareOf } from './proposals.ts';

/** Commands in one message to the leader. */
const maxCommandsPerMessage = 256;

/** Of commands in one message, unless it has only one. The leader proposes a message in one go. */
const maxBytesPerMessage = 64 * 1024;

export type WriteType = ClientCommand['type'];

interface PendingWrite {
  readonly requestId: string;
  readonly type: WriteType;
  readonly command: Uint8Array;
  readonly memoryBytes: number;
  readonly outcome: Promise<ApplyOutcome>;
  readonly settle: (outcome: ApplyOutcome) => void;
  readonly fail: (error: RegistryError) => void;
  readonly submittedMs: number;
  readonly deadlineMs: number;
  /** Waiting for a leader since then; `null` while handed to one. */
  leaderlessSinceMs: number | null;
  /** The leader that has it, as `leader/term`; `null` while nobody has. */
  handedTo: string | null;
  /** Hand-overs that may still end in the log. While there is one, only the entry can tell what became of the write. */
  copiesOut: number;
  /** What this member had applied when it handed over the first of them. */
  handedAtIndex: number;
}

/** What the queue needs of its member. */
export interface WriteQueueHost {
  nowMs(): number;
  /** Whom to hand writes to, as this member knows it. */
  leadership(): { readonly leaderId: NodeId | null; readonly term: number };
  /** Whether this member was removed from the cluster. */
  hasLeft?(): boolean;
  /** What this member has applied. */
  appliedIndex(): number;
  /** @param to the leader, which may be this member */
  send(to: NodeId, message: ForwardCommands): void;
  /** Something waits for the next turn. */
  wake(): void;
  /** A write was applied here. @param durationMs since it was submitted */
  written(result: CommandResult, durationMs: number): void;
}

export interface WriteLimits {
  readonly maxPending: number;
  /** Estimated memory of the writes. Past it, registrations are rejected: other writes are small. */
  readonly maxPendingBytes: number;
  readonly leaderWaitMs: number;
}

/**
 * Clients' writes on their way into the log, and the entries that come back.
 *
 * A write is known by its request id from the member that took it to the entry that applies it. While it has no
 * leader it waits a bounded time; when its leader is lost it is passed on again under the same id. It always ends:
 * with its entry's outcome, as `service_unavailable` when it certainly never happened, or as `outcome_unknown`.
 */
export class WriteQueue {
  readonly #host: WriteQueueHost;
  readonly #limits: WriteLimits;
  /** By request id, in the order of arrival. */
  readonly #pending = new Map<string, PendingWrite>();
  readonly #waiting = new Set<PendingWrite>();
  #pendingBytes = 0;
  #leaderTerm: string | null = null;
  #closed: RegistryError | null = null;

  constructor(host: WriteQueueHost, limits: WriteLimits) {
    this.#host = host;
    this.#limits = limits;
  }

  get size(): number {
    return this.#pending.size;
  }

  /**
   * Resolves when the command's entry is applied on this member.
   * @param memoryBytes estimated memory that the write takes until then
   * @throws RegistryError `service_unavailable` or `outcome_unknown`
   */
  submit(
    requestId: string,
    command: Uint8Array,
    type: WriteType,
    timeoutMs: number,
    memoryBytes: number,
  ): Promise<ApplyOutcome> {
    if (this.#closed) return Promise.reject(this.#closed);
    // A client repeated its request while the first one is in progress.
    const earlier = this.#pending.get(requestId);
    if (earlier) return earlier.outcome;
    const isTooLarge = type === 'register' && this.#pendingBytes + memoryBytes > this.#limits.maxPendingBytes;
    if (this.#pending.size >= this.#limits.maxPending * shareOf[type] || (isTooLarge && this.#pending.size > 0)) {
      return Promise.reject(overloaded());
    }
    let settle: PendingWrite['settle'] = () => {};
    let fail: PendingWrite['fail'] = () => {};
    const outcome = new Promise<ApplyOutcome>((...functions) => {
      [settle, fail] = functions;
    });
    const nowMs = this.#host.nowMs();
    const write: PendingWrite = {
      requestId,
      type,
      command,
      memoryBytes,
      outcome,
      settle,
      fail,
      submittedMs: nowMs,
      deadlineMs: nowMs + timeoutMs,
      leaderlessSinceMs: nowMs,
      handedTo: null,
      copiesOut: 0,
      handedAtIndex: 0,
    };
    this.#pending.set(requestId, write);
    this.#pendingBytes += memoryBytes;
    this.#waiting.add(write);
    this.#host.wake();
    return outcome;
  }

  /** Hands everything that waits to the leader, when there is one: the types with the largest share first. */
  flush(): void {
    const { leaderId, term } = this.#host.leadership();
    const leaderTerm = leaderId === null ? null : `${leaderId}/${term}`;
    if (leaderTerm !== this.#leaderTerm) {
      this.#leaderTerm = leaderTerm;
      this.#takeBack((write) => write.handedTo !== leaderTerm);
    }
    if (leaderId === null || leaderTerm === null || this.#waiting.size === 0) return;
    // After a pause, this may run before the next tick.
    this.#endOverdue(this.#waiting);
    const writes = [...this.#waiting].sort((left, right) => shareOf[right.type] - shareOf[left.type]);
    for (const batch of batchesOf(writes)) {
      const message: ForwardCommands = {
        type: 'forward-commands',
        appliedIndex: this.#host.appliedIndex(),
        commands: batch.map(({ requestId, command }) => ({ requestId, command })),
      };
      this.#handed(batch, leaderTerm);
      this.#host.send(leaderId, message);
    }
  }

  #handed(writes: readonly PendingWrite[], leaderTerm: string): void {
    for (const write of writes) {
      write.handedTo = leaderTerm;
      if (write.copiesOut === 0) write.handedAtIndex = this.#host.appliedIndex();
      write.copiesOut++;
      write.leaderlessSinceMs = null;
      this.#waiting.delete(write);
    }
  }

  #takeBack(which: (write: PendingWrite) => boolean): void {
    for (const write of this.#pending.values()) {
      if (write.handedTo === null || !which(write)) continue;
      write.handedTo = null;
      write.leaderlessSinceMs = this.#host.nowMs();
      this.#waiting.add(write);
    }
  }

  /** The leader did not take these through the message that it answers; an earlier copy of one may still be in its log. */
  receiveRejected(message: ForwardRejected): void {
    for (const requestId of message.requestIds) {
      const write = this.#pending.get(requestId);
      if (!write || write.handedTo === null) continue;
      write.handedTo = null;
      write.copiesOut--;
      // It waits for the next tick rather than for the next turn, so that two members do not pass it to and fro.
      write.leaderlessSinceMs ??= this.#host.nowMs();
      if (message.error) this.#endWith(write, errorFrom(message.error));
    }
  }

  /** Messages to or from `peer` were lost, maybe a write or its rejection. What it had is sent again at the next tick. */
  unreachable(peer: NodeId): void {
    for (const write of this.#pending.values()) {
      if (write.handedTo?.startsWith(`${peer}/`)) write.handedTo = null;
    }
  }

  /**
   * A snapshot replaced entries that were not applied here, maybe those of writes that wait. They are sent again, unless the registry
   * may have forgotten them and would apply them twice.
   */
  restored(): void {
    const appliedIndex = this.#host.appliedIndex();
    for (const write of this.#pending.values()) {
      write.handedTo = null;
      const isForgotten = write.copiesOut > 0 && appliedIndex - write.handedAtIndex > maxEntriesMissed;
      if (isForgotten && write.type !== 'heartbeats') this.#endWith(write, outcomeUnknown());
    }
  }

  /** An entry was applied here. */
  applied(outcome: ApplyOutcome, command?: Command): void {
    if (outcome.requestId === null) return;
    const write = this.#pending.get(outcome.requestId);
    if (!write) return;
    if (outcome.result.type === 'done' && command && isOtherAttempt(command, write)) {
      // This attempt can still succeed. It is sent again, because the leader may have skipped it as a copy.
      write.handedTo = null;
      return;
    }
    this.#forget(write);
    this.#host.written(outcome.result, this.#host.nowMs() - write.submittedMs);
    write.settle(outcome);
  }

  /** Ends what waited too long; sends again what may have been lost. */
  tick(): void {
    this.#endOverdue(this.#pending.values());
    for (const write of this.#pending.values()) if (write.handedTo === null) this.#waiting.add(write);
  }

  #endOverdue(writes: Iterable<PendingWrite>): void {
    const nowMs = this.#host.nowMs();
    for (const write of writes) {
      const leaderless =
        write.leaderlessSinceMs !== null && nowMs - write.leaderlessSinceMs >= this.#limits.leaderWaitMs;
      if (leaderless || nowMs >= write.deadlineMs) this.#endWith(write, noLeader(this.#host.hasLeft?.()));
    }
  }

  /** Ends everything, now and from now on. */
  close(error: RegistryError): void {
    this.#closed = error;
    for (const write of this.#pending.values()) this.#endWith(write, error);
  }

  /** Fails a write: with `certain` when it cannot be in any log, and otherwise with the truth, that nobody knows. */
  #endWith(write: PendingWrite, certain: RegistryError): void {
    this.#forget(write);
    write.fail(write.copiesOut > 0 ? outcomeUnknown() : certain);
  }

  #forget(write: PendingWrite): void {
    if (this.#pending.delete(write.requestId)) this.#pendingBytes -= write.memoryBytes;
    this.#waiting.delete(write);
  }
}

/** The same for the same write with the same key, at every member. */
export function requestIdOf(write: unknown, idempotencyKey: string): string {
  return createHash('sha256')
    .update(sortedJson([idempotencyKey, write]))
    .digest('base64url')
    .slice(0, 22);
}

/** All attempts of an update with an idempotency key have the same request id. Each is based on another revision. */
function isOtherAttempt(applied: Command, { requestId, command }: PendingWrite): boolean {
  const own = decodeClientCommand(requestId, command);
  return applied.type === 'register' && own.type === 'register' && applied.updatesRevision !== own.updatesRevision;
}

function* batchesOf(writes: readonly PendingWrite[]): Iterable<readonly PendingWrite[]> {
  let start = 0;
  let bytes = 0;
  for (const [position, { command }] of writes.entries()) {
    const count = position - start;
    if (count === maxCommandsPerMessage || (count > 0 && bytes + command.length > maxBytesPerMessage)) {
      yield writes.slice(start, position);
      start = position;
      bytes = 0;
    }
    bytes += command.length;
  }
  if (start < writes.length) yield writes.slice(start);
}

function errorFrom({ code, message, field, retryAfterSeconds }: ForwardedError): RegistryError {
  return new RegistryError(isErrorCode(code) ? code : 'internal_error', message, {
    field: field || undefined,
    retryAfterSeconds: retryAfterSeconds || undefined,
  });
}

export function refusal(result: CommandResult): RegistryError {
  if (result.type === 'refused') return new RegistryError(result.code, result.message, result);
  throw new Error(`A command was answered with '${result.type}', which is another command's result.`);
}

/** The certain failure: the write reached no leader. */
export function noLeader(hasLeft = false): RegistryError {
  return new RegistryError(
    'service_unavailable',
    hasLeft
      ? 'This member was removed from the cluster. Use the address of another member.'
      : 'No leader could be reached. A majority of the members must be running and connected. Retry in a moment.',
    { retryAfterSeconds: 1 },
  );
}

function outcomeUnknown(): RegistryError {
  return new RegistryError(
    'outcome_unknown',
    'No confirmation arrived in time, so the write may or may not have happened. Sending it again with the same Idempotency-Key is safe.',
    { retryAfterSeconds: 1 },
  );
}
