import type { Entry, RaftCore, RaftMessage, ReadState, Ready, SnapshotMeta } from '../raft/types.ts';
import type { Sliced } from '../registry/slices.ts';
import type { Storage } from '../storage/storage.ts';
import type { MemberMetrics } from './member-metrics.ts';

/** How many rounds of work one turn does before it lets sockets and timers in. */
const maxRoundsPerTurn = 8;

/** How long a turn applies entries before sockets and timers are served. One slice may take longer. */
const maxApplyMs = 5;

export interface DriverHost {
  send(message: RaftMessage): void;
  /** While it is false, committed entries wait for a later tick. */
  mayApply(): boolean;
  /** Applies one committed entry, in slices. */
  applying(entry: Entry): Sliced<void>;
  /** Replaces the state machine by the current snapshot. */
  restore(meta: SnapshotMeta): Promise<void>;
  readsAnswered(states: readonly ReadState[]): void;
  snapshotsWanted(peers: readonly string[]): void;
  nowMs(): number;
  wake(): void;
  /** The store failed, or an invariant: nothing more may be said or done. */
  failed(error: unknown): void;
}

/**
 * Does what the core asks for, in the order that keeps it safe: send what may be sent, begin the write, apply what is
 * committed, answer reads. One write is under way at a time; meanwhile the next batch gathers in the core.
 */
export class RaftDriver {
  readonly #core: RaftCore;
  readonly #storage: Storage;
  readonly #host: DriverHost;
  readonly #metrics: Pick<MemberMetrics, 'writeCompleted'>;
  #write: Promise<void> | null = null;
  #writeBeganMs = 0;
  /** The committed entries that the core handed out last; `null` when all are applied. */
  #applying: Sliced<void> | null = null;
  #closed = false;

  constructor(core: RaftCore, storage: Storage, host: DriverHost, metrics: Pick<MemberMetrics, 'writeCompleted'>) {
    this.#core = core;
    this.#storage = storage;
    this.#host = host;
    this.#metrics = metrics;
  }

  /** How long the write under way has taken so far; 0 without one. */
  get writeAgeMs(): number {
    return this.#write === null ? 0 : this.#host.nowMs() - this.#writeBeganMs;
  }

  pump(): void {
    for (let round = 0; round < maxRoundsPerTurn && !this.#closed && this.#core.hasReady(); round++) {
      this.#handle(this.#core.takeReady());
    }
    this.#apply();
    const appliesMore = this.#applying !== null && this.#host.mayApply();
    if (!this.#closed && (appliesMore || this.#core.hasReady())) this.#host.wake();
  }

  #handle(ready: Ready): void {
    for (const message of ready.messages) this.#host.send(message);
    if (ready.write) this.#begin(ready.write);
    if (ready.restoreSnapshot) this.#restore(ready.restoreSnapshot);
    if (ready.committedEntries.length > 0) this.#applying = this.#applyingEach(ready.committedEntries);
    if (ready.readStates.length > 0) this.#host.readsAnswered(ready.readStates);
    if (ready.snapshotsWanted.length > 0) this.#host.snapshotsWanted(ready.snapshotsWanted);
  }

  #begin(write: NonNullable<Ready['write']>): void {
    if (write.hardState === null && write.entries.length === 0 && write.snapshot === null) {
      this.#core.writeCompleted(write.id);
      return;
    }
    const startedMs = this.#host.nowMs();
    this.#writeBeganMs = startedMs;
    this.#write = this.#storage.write(write).then(
      () => {
        this.#write = null;
        if (this.#closed) return;
        this.#metrics.writeCompleted(this.#host.nowMs() - startedMs, write.entries.length, payloadBytes(write.entries));
        this.#guarded(() => this.#core.writeCompleted(write.id));
        this.#host.wake();
      },
      (error) => {
        this.#write = null;
        this.#host.failed(error);
      },
    );
  }

  #restore(meta: SnapshotMeta): void {
    this.#host.restore(meta).then(
      () => {
        if (this.#closed) return;
        this.#guarded(() => this.#core.applied(meta.index));
        this.#host.wake();
      },
      (error) => this.#host.failed(error),
    );
  }

  /** Limited by time: a MiB of heartbeats renews half a million leases, a MiB of registrations adds 2,000 instances. */
  #apply(): void {
    if (!this.#applying) return;
    const untilMs = this.#host.nowMs() + maxApplyMs;
    while (!this.#closed) {
      if (!this.#host.mayApply()) return;
      if (this.#applying.next().done) break;
      if (this.#host.nowMs() >= untilMs) return;
    }
    this.#applying = null;
  }

  *#applyingEach(entries: readonly Entry[]): Sliced<void> {
    for (const entry of entries) {
      yield* this.#host.applying(entry);
      this.#core.applied(entry.index);
      yield;
    }
  }

  #guarded(work: () => void): void {
    try {
      work();
    } catch (error) {
      this.#host.failed(error);
    }
  }

  /** Takes nothing more from the core; resolves when no write is under way. */
  async close(): Promise<void> {
    this.#closed = true;
    await this.#write;
  }
}

function payloadBytes(entries: readonly Entry[]): number {
  let sizeBytes = 0;
  for (const entry of entries) sizeBytes += entry.data.length;
  return sizeBytes;
}
