import { invariant } from '../assert.ts';
import type { NodeId, PeerProgress } from '../types.ts';

export interface InflightLimits {
  readonly maxInflightAppends: number;
  readonly maxInflightBytes: number;
}

/** The append requests with entries that were sent to a peer and are not acknowledged yet, oldest first. */
class InflightWindow {
  readonly #limits: InflightLimits;
  #appends: { readonly lastIndex: number; readonly sizeBytes: number }[] = [];
  #sizeBytes = 0;

  constructor(limits: InflightLimits) {
    this.#limits = limits;
  }

  get count(): number {
    return this.#appends.length;
  }

  get isFull(): boolean {
    return this.count >= this.#limits.maxInflightAppends || this.#sizeBytes >= this.#limits.maxInflightBytes;
  }

  add(lastIndex: number, sizeBytes: number): void {
    invariant(!this.isFull, 'an append was sent past the in-flight limit');
    this.#appends.push({ lastIndex, sizeBytes });
    this.#sizeBytes += sizeBytes;
  }

  freeThrough(index: number): void {
    const kept = this.#appends.findIndex((append) => append.lastIndex > index);
    const freed = this.#appends.splice(0, kept === -1 ? this.#appends.length : kept);
    for (const append of freed) this.#sizeBytes -= append.sizeBytes;
  }

  clear(): void {
    this.#appends = [];
    this.#sizeBytes = 0;
  }
}

/**
 * What a leader knows of one peer's log, and how it sends to it.
 *
 * - `probe`: one append at a time, until the place where the logs agree is found
 * - `replicate`: optimistic and pipelined; `nextIndex` runs ahead of `matchIndex` up to the in-flight limits
 * - `snapshot`: the entries the peer needs are compacted away; nothing is sent until the transfer ends
 *
 * Invariants: `0 <= matchIndex < nextIndex`; `matchIndex` never falls (index monotonicity).
 */
export class Progress {
  readonly id: NodeId;
  /**
   * The tick at which the leader began to track this peer. Until the first response, silence is measured from this
   * tick.
   */
  readonly sinceTick: number;
  learner: boolean;
  #mode: PeerProgress['mode'] = 'probe';
  #matchIndex = 0;
  /** How far a peer with a slow disk has the log in memory. A crash can lower it, so only flow control uses it. */
  #receivedIndex = 0;
  #nextIndex: number;
  readonly #inflight: InflightWindow;
  /** Whether a probe is outstanding. In `probe` mode, no further entries are sent until the peer responds. */
  #probeSent = false;
  /** The match index at the last rejection that ended `replicate` mode; `null` before the first rejection. */
  #refusedAtMatchIndex: number | null = null;
  /** Whether an append must be sent, even an empty one, to find out if earlier appends were lost. */
  #nudgeDue = false;
  #nudgedTick: number | null = null;
  /** The highest commit index that was sent to this peer. */
  #sentCommitIndex = 0;
  /** The tick of the peer's last response in this term; `null` if it has not responded yet. */
  #answeredTick: number | null = null;

  constructor(id: NodeId, nextIndex: number, learner: boolean, sinceTick: number, limits: InflightLimits) {
    this.id = id;
    this.sinceTick = sinceTick;
    this.learner = learner;
    this.#nextIndex = nextIndex;
    this.#inflight = new InflightWindow(limits);
  }

  get mode(): PeerProgress['mode'] {
    return this.#mode;
  }

  get matchIndex(): number {
    return this.#matchIndex;
  }

  get nextIndex(): number {
    return this.#nextIndex;
  }

  get answeredTick(): number | null {
    return this.#answeredTick;
  }

  answered(nowTick: number): void {
    this.#answeredTick = nowTick;
  }

  /** What flow control allows the leader to send now: no append, only an empty append, or an append with entries. */
  get permission(): 'none' | 'empty-only' | 'entries' {
    if (this.#mode === 'snapshot') return 'none';
    const mayHaveEntries = this.#mode === 'probe' ? !this.#probeSent : !this.#inflight.isFull;
    if (mayHaveEntries) return 'entries';
    return this.#nudgeDue ? 'empty-only' : 'none';
  }

  /** Whether the next append needs a response, because the leader must find out where this peer's log ends. */
  get needsResponse(): boolean {
    return this.#mode === 'probe' || this.#nudgeDue;
  }

  /** Whether an append must be sent even without entries: to probe the peer, or to report a new commit index. */
  needsEmptyAppend(commitIndex: number): boolean {
    return this.needsResponse || Math.min(commitIndex, this.#nextIndex - 1) > this.#sentCommitIndex;
  }

  appendSent(lastIndex: number, sizeBytes: number, commitIndex: number): void {
    this.#sentCommitIndex = Math.max(this.#sentCommitIndex, Math.min(commitIndex, lastIndex));
    this.#nudgeDue = false;
    if (this.#mode === 'probe') {
      this.#probeSent = true;
      return;
    }
    if (lastIndex < this.#nextIndex) return;
    this.#inflight.add(lastIndex, sizeBytes);
    this.#nextIndex = lastIndex + 1;
  }

  commitSent(commitIndex: number): void {
    this.#sentCommitIndex = Math.max(this.#sentCommitIndex, commitIndex);
  }

  /**
   * Records that the peer has stored the leader's log up to `index`. Responses can be reordered, so indexes only grow.
   */
  accepted(index: number, logStartIndex: number): void {
    this.#matchIndex = Math.max(this.#matchIndex, index);
    this.#nextIndex = Math.max(this.#nextIndex, index + 1);
    this.#inflight.freeThrough(index);
    const caughtUpWithLog = this.#mode === 'snapshot' && this.#matchIndex >= logStartIndex;
    const probeAnswered = this.#mode === 'probe' && index === this.#matchIndex;
    if (caughtUpWithLog || probeAnswered) this.#enter('replicate', this.#firstMissingIndex);
  }

  /** Records that the peer has the leader's log up to `index` in memory, and has room for more. */
  received(index: number): void {
    this.#receivedIndex = Math.max(this.#receivedIndex, index);
    this.#nextIndex = Math.max(this.#nextIndex, index + 1);
    this.#inflight.freeThrough(index);
    if (this.#mode === 'probe') this.#enter('replicate', this.#firstMissingIndex);
  }

  get #firstMissingIndex(): number {
    return Math.max(this.#matchIndex, this.#receivedIndex) + 1;
  }

  /**
   * Handles the rejection of an append whose previous entry was `refusedIndex`. The logs may agree at or before
   * `agreeIndex`. After a rejection without progress, the next append waits for a heartbeat response, so that a peer
   * that rejects everything is not flooded with appends. Returns false if the rejection is out of date.
   */
  refused(refusedIndex: number, agreeIndex: number): boolean {
    this.#receivedIndex = Math.min(this.#receivedIndex, agreeIndex);
    switch (this.#mode) {
      case 'snapshot':
        return false;
      case 'replicate':
        if (refusedIndex <= this.#matchIndex) return false;
        this.#enter('probe', this.#firstMissingIndex);
        this.#probeSent = this.#refusedAtMatchIndex === this.#matchIndex;
        this.#refusedAtMatchIndex = this.#matchIndex;
        return true;
      case 'probe': {
        const previous = this.#nextIndex;
        if (refusedIndex !== previous - 1) return false;
        this.#nextIndex = Math.max(this.#matchIndex + 1, Math.min(refusedIndex, agreeIndex + 1));
        this.#probeSent = this.#nextIndex === previous;
        return true;
      }
    }
  }

  /**
   * Handles a heartbeat response. The peer is alive, so appends that it has not acknowledged may be lost, and an empty
   * append checks this. The check runs at most once a tick, because reads cause many heartbeats. The entries are not
   * resent yet: a slow disk may still be storing them.
   */
  heartbeatAnswered(lastIndex: number, nowTick: number): void {
    const isUpToDate = this.#mode !== 'probe' && this.#matchIndex >= lastIndex;
    if (isUpToDate || nowTick === this.#nudgedTick) return;
    this.#nudgedTick = nowTick;
    this.#nudgeDue = true;
  }

  /** Falls back to probing, because the transport lost appends to this peer. */
  unreachable(): void {
    if (this.#mode === 'replicate') this.#enter('probe', this.#firstMissingIndex);
  }

  snapshotNeeded(): void {
    this.#enter('snapshot', this.#matchIndex + 1);
  }

  /**
   * Resumes probing after `probeIndex` when a snapshot transfer ends. After a success, that is the snapshot's index.
   * After a failure, it is the end of the log, as for a new peer. Resuming at the old position would send the snapshot
   * again, and endlessly so if the peer rejects it because it is already up to date and its acknowledgement was lost.
   * The next append waits until the peer confirms the snapshot or responds to a heartbeat.
   */
  snapshotEnded(probeIndex: number): void {
    if (this.#mode !== 'snapshot') return;
    this.#enter('probe', Math.max(this.#matchIndex, probeIndex) + 1);
    this.#probeSent = true;
  }

  #enter(mode: PeerProgress['mode'], nextIndex: number): void {
    this.#mode = mode;
    this.#nextIndex = nextIndex;
    this.#inflight.clear();
    this.#probeSent = false;
    this.#nudgeDue = false;
    invariant(nextIndex > this.#matchIndex, () => `nextIndex ${nextIndex} of ${this.id} fell to its match index`);
  }

  view(recentlyActive: boolean): PeerProgress {
    return {
      id: this.id,
      mode: this.#mode,
      matchIndex: this.#matchIndex,
      nextIndex: this.#nextIndex,
      inflightAppends: this.#inflight.count,
      recentlyActive,
      learner: this.learner,
    };
  }
}
