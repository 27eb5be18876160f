import type { Clock, Random } from '../../base/clock.ts';
import type { Backlog } from '../../base/runtime/backlog.ts';
import { FairQueue } from '../../base/runtime/fair-queue.ts';
import type { RegistryError } from '../../model/errors.ts';
import { freshMs } from '../../model/leases/heartbeat-delays.ts';
import type { Command, CommandResult, RenewedLease } from '../../model/machine.ts';
import type { NodeId, ReadState } from '../../raft/types.ts';
import { type ClientCommand, encodeCommand, maxLeasesPerCommand } from '../../registry/commands.ts';
import type { ForwardCommands, ForwardRejected } from '../../transport/transport.ts';
import { errorFrom, noLeader, outcomeUnknown, unconfirmed } from './call-errors.ts';
import { maxEntriesMissed, overloaded, shareOf } from './proposals.ts';
import { memoryOfCommand } from './quotas.ts';
import { type AppliedWrite, isUpToDate, upToDateMs } from './replicated-log.ts';
import { inSendingOrder } from './write-order.ts';

/**
 * The limits of one message to the leader. A single command may exceed them. The leader proposes a message as one
 * block.
 */
const maxCommandsPerMessage = 256;
const maxBytesPerMessage = 64 * 1024;

/**
 * How many commands with heartbeats can be in progress. Further heartbeats gather for the next command, so commands
 * grow with the load.
 */
const maxHeartbeatRows = 2;

/** A write is sent at once while at most this many writes are in progress. */
const fewWrites = 8;

/**
 * How many leases of one client are taken before it is the next client's turn. A client can be a gateway with thousands
 * of instances.
 */
const leasesPerTurn = 256;

/** The approximate size of one heartbeat in a client's request. */
const bytesPerHeartbeat = 64;

/** A member that has not been up to date for this long counts as failed, and no longer as overloaded. */
const failedAfterMs = 15_000;

export interface CallLimits {
  readonly maxPendingWrites: number;
  /**
   * The limit for the estimated memory of the writes. Above it, registrations are rejected, and writes of keys are
   * rejected above half of it. Other writes are small, and still pass.
   */
  readonly maxPendingBytes: number;
  readonly requestTimeoutMs: number;
  readonly leaderWaitMs: number;
}

/** What this member knows at the moment. */
export interface Position {
  readonly leaderId: NodeId | null;
  readonly term: number;
  readonly appliedIndex: number;
  /** Whether this member was removed from the cluster. */
  readonly hasLeft: boolean;
}

interface Caller<Result> {
  resolve(result: Result): void;
  fail(error: RegistryError): void;
}

interface Reader extends Caller<void> {
  /** Until this time, the read waits even if there is no leader or this member is not up to date. */
  readonly patientUntilMs: number;
  readonly deadlineMs: number;
}

interface Renewer extends Caller<readonly (RenewedLease | null)[]> {
  readonly leaseIds: readonly number[];
  /** Until this time, the wait of these heartbeats does not slow the lease clock. */
  readonly harmlessUntilMs: number;
  /** Tells the backlog that these heartbeats no longer wait. */
  leave(): void;
}

/** A command on its way into the log. Its id is the request id. */
interface WriteRow {
  readonly kind: 'write';
  readonly id: string;
  readonly callers: Caller<CommandResult>[];
  readonly command: ClientCommand;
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

/** Reads that share a read index (dissertation, section 6.4). Its id is the context of the request. */
interface ReadRow {
  readonly kind: 'read';
  readonly id: number;
  callers: Reader[];
  /**
   * When the read index was requested. Once this member has applied that index, its state is at least as new as this
   * time.
   */
  readonly askedMs: number;
  isSent: boolean;
  /** The read index, once a quorum has confirmed it, and `null` before that. */
  index: number | null;
}

/**
 * The table of all writes, heartbeats and reads that wait for consensus. It sends nothing itself: `Replica` takes what is
 * to be sent in each turn, and reports what happened.
 *
 * A row is sent to the leader, and ends when this member has applied its entry or its read index. If it is lost or sent back,
 * it is sent again at the next tick; a write keeps its request id. Every caller gets a result or an error in time.
 */
export class PendingCalls {
  readonly #position: Position;
  readonly #limits: CallLimits;
  readonly #clock: Clock;
  readonly #backlog: Backlog;
  /** All rows, in the order of their arrival. */
  readonly #rows = new Map<string | number, WriteRow | ReadRow>();
  /** Rows to be sent next. */
  readonly #outgoing = new Set<WriteRow>();
  /**
   * Whether the outgoing rows must be sent now, because they include heartbeats or may have waited for a whole tick.
   */
  #isUrgent = false;
  /** The reads that have their index, and wait until this member has applied it. */
  readonly #confirmed = new Set<ReadRow>();
  /**
   * The heartbeats that have no row yet. Clients take turns, so that thousands of large requests of one client cannot
   * let the leases of other clients expire.
   */
  readonly #renewers = new FairQueue<Renewer>();
  #readers: Reader[] = [];
  /** The context of the last request for a read index, or `null` if that request has its response. */
  #unanswered: number | null = null;
  /** Whether a tick has passed since the leader was last asked for a read index. */
  #hasTicked = false;
  /** The last of the reads that have no row yet. Further reads with the same timeouts share its promise. */
  #lastRead: { readonly timeoutMs: number; readonly leaderWaitMs: number; readonly done: Promise<void> } | null = null;
  /** The number and the estimated memory of the write rows. */
  readonly #used = { rows: 0, heartbeatRows: 0, bytes: 0 };
  /** The leader to which the sent rows went. */
  #leader: Pick<Position, 'leaderId' | 'term'> = { leaderId: null, term: 0 };
  #nextContext: number;
  readonly #bootId: string;
  #requests = 0;
  #caughtUpAtMs: number | null = null;
  #closed: RegistryError | null = null;

  constructor(position: Position, limits: CallLimits, clock: Clock, random: Random, backlog: Backlog) {
    this.#backlog = backlog;
    this.#position = position;
    this.#limits = limits;
    this.#clock = clock;
    // The first context is random, so that a response to an earlier process of this member cannot match (read context
    // reuse).
    this.#nextContext = random.integer(2 ** 20) * 2 ** 32;
    this.#bootId = random.hex(16);
  }

  get caughtUpAtMs(): number | null {
    return this.#caughtUpAtMs;
  }

  /**
   * Whether this member has been up to date recently. Otherwise it counts as failed, and its heartbeats do not slow the
   * lease clock.
   */
  get isKeepingUp(): boolean {
    return this.#caughtUpAtMs !== null && this.#clock.monotonicMs() - this.#caughtUpAtMs <= failedAfterMs;
  }

  /** Whether the next turn has something to do. */
  get hasCallers(): boolean {
    return this.#mayAsk || this.#mayAddHeartbeats || this.#maySend;
  }

  // Calls arrive. `ReplicatedLog` describes them.

  write(command: ClientCommand, timeoutMs: number, requestId?: string): Promise<CommandResult> {
    return new Promise((resolve, fail) => this.#add(command, timeoutMs, { resolve, fail }, requestId));
  }

  renew(leaseIds: readonly number[], client: string, harmlessMs = 0): Promise<readonly (RenewedLease | null)[]> {
    if (this.#closed) return Promise.reject(this.#closed);
    const leave = this.#backlog.enterAfter(harmlessMs, client, leaseIds.length * bytesPerHeartbeat);
    const harmlessUntilMs = this.#clock.monotonicMs() + harmlessMs;
    return new Promise((resolve, fail) =>
      this.#renewers.push(client, { leaseIds, harmlessUntilMs, leave, resolve, fail }),
    );
  }

  read(timeoutMs: number, leaderWaitMs: number): Promise<void> {
    if (this.#closed) return Promise.reject(this.#closed);
    const last = this.#lastRead;
    if (last?.timeoutMs === timeoutMs && last.leaderWaitMs === leaderWaitMs) return last.done;
    const nowMs = this.#clock.monotonicMs();
    const patientUntilMs = nowMs + Math.min(leaderWaitMs, timeoutMs);
    const done = new Promise<void>((resolve, fail) => {
      this.#readers.push({ resolve, fail, patientUntilMs, deadlineMs: nowMs + timeoutMs });
    });
    this.#lastRead = { timeoutMs, leaderWaitMs, done };
    return done;
  }

  /**
   * A read with which the member checks that it is up to date. With a shorter timeout, a member that applies entries
   * late would never pass.
   */
  confirm(): Promise<void> {
    return this.read(upToDateMs, upToDateMs);
  }

  #add(command: ClientCommand, timeoutMs: number, caller: Caller<CommandResult>, requestId?: string): void {
    const id = requestId ?? `${this.#bootId}-${(this.#requests++).toString(36)}`;
    const memoryBytes = memoryOfCommand(command);
    // A client repeated its request while the first one is in progress.
    const earlier = this.#writeRow(id);
    const refusal = this.#closed ?? (earlier || this.#hasRoom(command, memoryBytes) ? null : overloaded());
    if (refusal) caller.fail(refusal);
    else if (earlier) earlier.callers.push(caller);
    if (refusal || earlier) return;
    const nowMs = this.#clock.monotonicMs();
    const row: WriteRow = {
      kind: 'write',
      id,
      callers: [caller],
      command,
      bytes: encodeCommand(id, command),
      memoryBytes,
      submittedMs: nowMs,
      deadlineMs: nowMs + timeoutMs,
      isSent: false,
      leaderlessSinceMs: nowMs,
      copiesOut: 0,
      sentAtIndex: 0,
    };
    this.#rows.set(id, row);
    this.#outgoing.add(row);
    this.#count(row, 1);
  }

  #hasRoom({ type }: ClientCommand, memoryBytes: number): boolean {
    const { rows, bytes } = this.#used;
    if (rows >= this.#limits.maxPendingWrites * shareOf[type]) return false;
    // Large values of keys, large sessions and the changes of sources must leave room for registrations.
    if (type === 'transact-keys' || type === 'create-session' || type === 'change-source')
      return rows === 0 || 2 * (bytes + memoryBytes) <= this.#limits.maxPendingBytes;
    return type !== 'register' || rows === 0 || bytes + memoryBytes <= this.#limits.maxPendingBytes;
  }

  get #mayAddHeartbeats(): boolean {
    return !this.#renewers.isEmpty && this.#used.heartbeatRows < maxHeartbeatRows;
  }

  /** Puts the heartbeats of many callers into one command, so that a heartbeat costs only a few bytes in the log. */
  #addHeartbeats(): void {
    const renewers = takeRenewers(this.#renewers);
    this.#isUrgent = true;
    const leaseIds = [...new Set(renewers.flatMap((renewer) => renewer.leaseIds))].sort((a, b) => a - b);
    const untilMs = renewers.reduce((least, each) => Math.min(least, each.harmlessUntilMs), Number.POSITIVE_INFINITY);
    const leave = this.#backlog.enterAfter(untilMs - this.#clock.monotonicMs(), null);
    this.#add({ type: 'heartbeats', leaseIds }, this.#limits.requestTimeoutMs, {
      resolve: (result) => {
        leave();
        const leases = result.type === 'heartbeats' ? result.leases : [];
        const renewed = new Map(leaseIds.map((leaseId, position) => [leaseId, leases[position]]));
        for (const [leaseId, lease] of renewed) if (lease) this.#backlog.refreshed(leaseId, freshMs(lease.ttl));
        for (const each of renewers) each.resolve(each.leaseIds.map((leaseId) => renewed.get(leaseId) ?? null));
      },
      fail: (error) => {
        leave();
        // Without a leader, or at a member that has failed, the cause is not the load.
        if (this.#position.leaderId !== null && this.isKeepingUp) this.#backlog.lost();
        for (const each of renewers) each.fail(error);
      },
    });
  }

  // Rows leave.

  /** Returns the messages to send to the leader now. There are none while this member knows no leader. */
  takeWrites(): ForwardCommands[] {
    while (this.#mayAddHeartbeats) this.#addHeartbeats();
    const { leaderId, term, appliedIndex } = this.#position;
    if (leaderId !== this.#leader.leaderId || term !== this.#leader.term) this.#takeBack();
    this.#leader = { leaderId, term };
    if (!this.#maySend) return [];
    this.#isUrgent = false;
    // After a pause, this may run before the next tick.
    const nowMs = this.#clock.monotonicMs();
    for (const row of this.#outgoing) this.#endIfOverdue(row, nowMs);
    const rows = inSendingOrder(this.#outgoing);
    this.#outgoing.clear();
    for (const row of rows) {
      row.isSent = true;
      row.leaderlessSinceMs = null;
      if (row.copiesOut++ === 0) row.sentAtIndex = appliedIndex;
    }
    return messagesOf(rows, appliedIndex);
  }

  /**
   * A message costs as much as ten writes. So while many writes are in progress, new writes gather until there are as
   * many of them.
   */
  get #maySend(): boolean {
    const { size } = this.#outgoing;
    const underWay = this.#used.rows - size;
    return size > 0 && (this.#isUrgent || underWay <= Math.max(fewWrites, size)) && this.#position.leaderId !== null;
  }

  #takeBack(): void {
    for (const row of this.#writeRows()) {
      if (!row.isSent) continue;
      row.isSent = false;
      row.leaderlessSinceMs = this.#clock.monotonicMs();
      this.#outgoing.add(row);
    }
  }

  /**
   * A round to the leader costs as much as 20 lookups. So reads gather while the last round is under way, but only until a tick.
   * @param isBusy this member still responds to earlier reads. They gather then, too
   * @returns the context under which to ask for a read index; `null` if none is needed yet
   */
  takeRead(isBusy = false): number | null {
    if (!this.#mayAsk || (isBusy && !this.#hasTicked)) return null;
    this.#hasTicked = false;
    const id = this.#nextContext++;
    this.#unanswered = id;
    const askedMs = this.#clock.monotonicMs();
    this.#rows.set(id, { kind: 'read', id, callers: this.#takeReaders(), askedMs, isSent: true, index: null });
    return id;
  }

  get #mayAsk(): boolean {
    return this.#readers.length > 0 && (this.#unanswered === null || this.#hasTicked);
  }

  /** Later reads must not share a read index that was requested before they began. */
  #takeReaders(): Reader[] {
    const readers = this.#readers;
    this.#readers = [];
    this.#lastRead = null;
    return readers;
  }

  // Responses arrive.

  /** Handles writes that the leader has sent back. An earlier copy of such a write may still be in the leader's log. */
  rejected({ requestIds, appliedIndex, error }: ForwardRejected): void {
    for (const requestId of requestIds) {
      const row = this.#writeRow(requestId);
      // A rejection from before the first copy was sent belongs to an earlier attempt with the same idempotency key.
      if (!row?.isSent || appliedIndex < row.sentAtIndex) continue;
      // The write waits for the next tick and not only for the next turn, so that two members do not pass it back and
      // forth.
      row.isSent = false;
      row.copiesOut--;
      row.leaderlessSinceMs ??= this.#clock.monotonicMs();
      if (error) this.#fail(row, errorFrom(error));
    }
  }

  /** Messages to or from `peer` were lost, maybe a write or its rejection. */
  unreachable(peer: NodeId): void {
    if (peer === this.#leader.leaderId) for (const row of this.#writeRows()) row.isSent = false;
  }

  /**
   * A snapshot replaced entries that were not applied here, maybe those of writes that wait. They are sent again, unless the registry
   * may have forgotten them and would apply them twice.
   */
  restored(): void {
    for (const row of this.#writeRows()) {
      row.isSent = false;
      const isForgotten = row.copiesOut > 0 && this.#position.appliedIndex - row.sentAtIndex > maxEntriesMissed;
      if (isForgotten && row.command.type !== 'heartbeats') this.#fail(row, outcomeUnknown());
    }
  }

  confirmed({ context, index }: ReadState): void {
    if (context === this.#unanswered) this.#unanswered = null;
    const row = this.#rows.get(context);
    if (row?.kind !== 'read' || !row.isSent || row.index !== null) return;
    row.index = index;
    if (index === null) row.isSent = false;
    else this.#confirmed.add(row);
  }

  // Rows end.

  /** @returns how long the write took; `null` if no caller of this member has its result now */
  applied({ requestId, command, result }: AppliedWrite): number | null {
    const row = this.#writeRow(requestId);
    if (!row) return null;
    if (result.type === 'done' && isOtherAttempt(command, row.command)) {
      // This attempt can still succeed. It is sent again, because the leader may have skipped it as a copy.
      row.isSent = false;
      return null;
    }
    this.#remove(row);
    for (const caller of row.callers) caller.resolve(result);
    return this.#clock.monotonicMs() - row.submittedMs;
  }

  /** Ends the reads whose index this member has applied. */
  endReads(): void {
    for (const row of this.#confirmed) {
      if ((row.index ?? 0) > this.#position.appliedIndex) continue;
      this.#caughtUpAtMs = Math.max(this.#caughtUpAtMs ?? row.askedMs, row.askedMs);
      this.#remove(row);
      for (const reader of row.callers) reader.resolve();
    }
  }

  /** Ends what waited too long; sends again what may have been lost. */
  tick(): void {
    const nowMs = this.#clock.monotonicMs();
    this.#hasTicked = true;
    this.#isUrgent = true;
    this.#readers = this.#inTime(this.#takeReaders(), nowMs);
    for (const row of this.#rows.values()) {
      if (row.kind === 'write') {
        if (!row.isSent) this.#outgoing.add(row);
        this.#endIfOverdue(row, nowMs);
        continue;
      }
      row.callers = this.#inTime(row.callers, nowMs);
      // The readers of a lost request get a new row, because no context is used twice.
      if (!row.isSent) this.#readers = this.#readers.concat(row.callers);
      if (!row.isSent || row.callers.length === 0) this.#remove(row);
    }
  }

  #endIfOverdue(row: WriteRow, nowMs: number): void {
    const isLeaderless = row.leaderlessSinceMs !== null && nowMs - row.leaderlessSinceMs >= this.#limits.leaderWaitMs;
    if (isLeaderless || nowMs >= row.deadlineMs) this.#fail(row, noLeader(this.#position.hasLeft));
  }

  /** Returns the readers that may still wait, and fails the other readers. */
  #inTime(readers: readonly Reader[], nowMs: number): Reader[] {
    const isLeaderless = this.#position.leaderId === null;
    const isFollowing = !isLeaderless && isUpToDate(this.#caughtUpAtMs, nowMs);
    return readers.filter(({ fail, patientUntilMs, deadlineMs }) => {
      if (nowMs < (isFollowing ? deadlineMs : patientUntilMs)) return true;
      fail(isLeaderless ? noLeader(this.#position.hasLeft) : unconfirmed());
      return false;
    });
  }

  /** Fails all waiting calls, and all later calls. */
  close(error: RegistryError): void {
    this.#closed = error;
    while (!this.#renewers.isEmpty) for (const each of takeRenewers(this.#renewers)) each.fail(error);
    for (const reader of this.#takeReaders()) reader.fail(error);
    for (const row of this.#rows.values()) this.#fail(row, error);
  }

  /** Fails the callers with `certain`. If a copy of a write may be in a log, they get `outcome_unknown` instead. */
  #fail(row: WriteRow | ReadRow, certain: RegistryError): void {
    this.#remove(row);
    const error = row.kind === 'write' && row.copiesOut > 0 ? outcomeUnknown() : certain;
    for (const caller of row.callers) caller.fail(error);
  }

  #remove(row: WriteRow | ReadRow): void {
    this.#rows.delete(row.id);
    if (row.kind === 'read') {
      this.#confirmed.delete(row);
    } else {
      this.#outgoing.delete(row);
      this.#count(row, -1);
    }
  }

  #count({ command, memoryBytes }: WriteRow, sign: 1 | -1): void {
    this.#used.rows += sign;
    this.#used.bytes += sign * memoryBytes;
    if (command.type === 'heartbeats') this.#used.heartbeatRows += sign;
  }

  #writeRow(requestId: string): WriteRow | undefined {
    const row = this.#rows.get(requestId);
    return row?.kind === 'write' ? row : undefined;
  }

  #writeRows(): WriteRow[] {
    return [...this.#rows.values()].filter((row) => row.kind === 'write');
  }
}

/** Takes the first waiting request, and as many further requests as fit into one command. */
function takeRenewers(waiting: FairQueue<Renewer>): Renewer[] {
  const renewers: Renewer[] = [];
  let leases = 0;
  let leasesInTurn = 0;
  for (let next = waiting.first; next; next = waiting.first) {
    leases += next.leaseIds.length;
    if (renewers.length > 0 && leases > maxLeasesPerCommand) break;
    renewers.push(next);
    next.leave();
    leasesInTurn += next.leaseIds.length;
    const keepsTurn = leasesInTurn < leasesPerTurn;
    waiting.shift(keepsTurn);
    if (!keepsTurn) leasesInTurn = 0;
  }
  return renewers;
}

function messagesOf(rows: readonly WriteRow[], appliedIndex: number): ForwardCommands[] {
  const messages: ForwardCommands[] = [];
  let commands: { requestId: string; command: Uint8Array }[] = [];
  let sizeBytes = Number.POSITIVE_INFINITY;
  for (const { id, bytes } of rows) {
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

/** All attempts of an update with an idempotency key have the same request id. Each is based on another revision. */
function isOtherAttempt(applied: Command, own: ClientCommand): boolean {
  return applied.type === 'register' && own.type === 'register' && applied.updatesRevision !== own.updatesRevision;
}
