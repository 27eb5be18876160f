import { invariant } from './assert.ts';
import type { RaftLog } from './log.ts';
import type { Entry, SnapshotMeta } from './types.ts';

type Restore = { readonly meta: SnapshotMeta; readonly phase: 'not-durable' | 'due' | 'handed-out' };

/**
 * Tracks which committed entries and snapshots the state machine has received, so that it gets each once and in order.
 *
 * Invariants: `appliedIndex <= handedOutIndex <= commitIndex`; the state machine receives only entries that are
 * committed, and that are durable on this member unless it runs ahead of its disk;
 * it receives nothing new until it has applied the previous batch; it receives no
 * entry between the acceptance of a snapshot and the end of its restore (snapshot during apply).
 */
export class ApplyCursor {
  #handedOutIndex: number;
  #appliedIndex: number;
  #restore: Restore | null = null;

  constructor(appliedIndex: number) {
    this.#handedOutIndex = appliedIndex;
    this.#appliedIndex = appliedIndex;
  }

  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  get isRestoring(): boolean {
    return this.#restore !== null;
  }

  snapshotAccepted(meta: SnapshotMeta): void {
    invariant(this.#restore === null, 'a snapshot was accepted while another one is being restored');
    this.#restore = { meta, phase: 'not-durable' };
  }

  snapshotDurable(meta: SnapshotMeta): void {
    invariant(this.#restore?.meta === meta, 'a snapshot that was not accepted became durable');
    this.#restore = { meta, phase: 'due' };
  }

  get #isIdle(): boolean {
    return this.#appliedIndex === this.#handedOutIndex;
  }

  get hasRestore(): boolean {
    return this.#restore?.phase === 'due' && this.#isIdle;
  }

  takeRestore(): SnapshotMeta | null {
    if (!this.hasRestore || this.#restore === null) return null;
    const { meta } = this.#restore;
    this.#restore = { meta, phase: 'handed-out' };
    this.#handedOutIndex = meta.index;
    return meta;
  }

  hasCommitted(log: RaftLog, runsAhead: boolean): boolean {
    return this.#restore === null && this.#isIdle && this.#next(log, 0, runsAhead).length > 0;
  }

  #next(log: RaftLog, maxBytes: number, runsAhead: boolean): readonly Entry[] {
    const through = runsAhead ? log.commitIndex : Math.min(log.commitIndex, log.stableIndex);
    if (through <= this.#handedOutIndex) return [];
    const entries = log.batch(this.#handedOutIndex, through, maxBytes);
    // A membership always waits for the disk, because other members and operators act on the one that a member shows.
    const waiting = entries.findIndex(({ index, kind }) => kind === 'membership' && index > log.stableIndex);
    return waiting === -1 ? entries : entries.slice(0, waiting);
  }

  takeCommitted(log: RaftLog, maxBytes: number, runsAhead: boolean): readonly Entry[] {
    if (!this.hasCommitted(log, runsAhead)) return [];
    const entries = this.#next(log, maxBytes, runsAhead);
    this.#handedOutIndex += entries.length;
    return entries;
  }

  applied(index: number): void {
    invariant(
      index >= this.#appliedIndex && index <= this.#handedOutIndex,
      () => `index ${index} was applied, but ${this.#appliedIndex + 1}..${this.#handedOutIndex} are to be applied`,
    );
    this.#appliedIndex = index;
    if (this.#restore?.phase === 'handed-out' && index === this.#restore.meta.index) this.#restore = null;
  }
}
