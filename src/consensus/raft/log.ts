import { invariant } from './assert.ts';
import type { Entry, LogStart, SnapshotMeta } from './types.ts';

/** The estimated memory of an entry without its payload. */
const bytesPerEntry = 256;

/**
 * The Raft log in memory, from `start` on. It tracks the commit index and the last index that is durable on this
 * member.
 *
 * Invariants: indexes have no gaps and terms never decrease; `start.index <= commitIndex <= lastIndex`; the commit
 * index never decreases; no committed entry is ever replaced; `stableIndex <= lastIndex`.
 */
export class RaftLog {
  #start: LogStart;
  #entries: Entry[];
  /** The running total of payload bytes at `start`, and after each entry. */
  #totals = [0];
  #commitIndex: number;
  /**
   * The last index that is durable on this member. It is below `start.index` only while a received snapshot is not
   * durable yet.
   */
  #stableIndex: number;
  /**
   * The last index that the running disk write makes durable. It is lowered if entries are replaced during the write,
   * and is `null` while no write runs.
   */
  #writingThrough: number | null = null;
  #unsyncedBytes = 0;

  constructor(start: LogStart, entries: readonly Entry[], commitIndex: number) {
    this.#start = start;
    this.#entries = [...entries];
    let previous = start;
    for (const entry of entries) {
      invariant(entry.index === previous.index + 1, () => `the restored log has a gap before index ${entry.index}`);
      invariant(entry.term >= previous.term, () => `the restored log's term falls at index ${entry.index}`);
      previous = entry;
      this.#count(entry);
    }
    this.#stableIndex = this.lastIndex;
    this.#commitIndex = commitIndex;
    invariant(
      commitIndex >= start.index && commitIndex <= this.lastIndex,
      () => `commit index ${commitIndex} lies outside the restored log ${start.index}..${this.lastIndex}`,
    );
  }

  /** The position just before the first kept entry. */
  get start(): LogStart {
    return this.#start;
  }

  get lastIndex(): number {
    return this.#start.index + this.#entries.length;
  }

  get lastTerm(): number {
    return this.#entries.at(-1)?.term ?? this.#start.term;
  }

  get commitIndex(): number {
    return this.#commitIndex;
  }

  get stableIndex(): number {
    return this.#stableIndex;
  }

  /** The estimated memory of the entries that are not durable. Replaced entries count until a write ends. */
  get unsyncedBytes(): number {
    return this.#unsyncedBytes;
  }

  /** Whether the entry at `index` is neither durable nor part of the running write. */
  awaitsNextWrite(index: number): boolean {
    return index > (this.#writingThrough ?? this.#stableIndex);
  }

  /** Returns `null` if the entry was compacted away or does not exist yet. */
  termAt(index: number): number | null {
    if (index === this.#start.index) return this.#start.term;
    return this.#entries[index - this.#start.index - 1]?.term ?? null;
  }

  /** Works like `termAt`, but asserts that the log contains the index. */
  knownTermAt(index: number): number {
    const term = this.termAt(index);
    invariant(term !== null, () => `entry ${index} is not in the log ${this.#start.index}..${this.lastIndex}`);
    return term;
  }

  /** Term of the last committed entry. */
  get commitTerm(): number {
    return this.knownTermAt(this.#commitIndex);
  }

  /**
   * Whether a log that ends at (`term`, `index`) is at least as up to date as this log. Terms are compared first
   * (up-to-date check).
   */
  isUpToDate(index: number, term: number): boolean {
    return term > this.lastTerm || (term === this.lastTerm && index >= this.lastIndex);
  }

  /** Returns the entries in `(after, through]`. */
  between(after: number, through: number): readonly Entry[] {
    invariant(after >= this.#start.index, () => `entry ${after + 1} was compacted away`);
    return this.#entries.slice(after - this.#start.index, Math.max(after, through) - this.#start.index);
  }

  /**
   * Returns entries in `(after, through]` with at most `maxBytes` of payload. The first entry is included even if it is
   * larger.
   */
  batch(after: number, through: number, maxBytes: number): readonly Entry[] {
    invariant(after >= this.#start.index, () => `entry ${after + 1} was compacted away`);
    const first = after - this.#start.index;
    const limit = Math.min(through, this.lastIndex) - this.#start.index;
    let end = first;
    let sizeBytes = 0;
    while (end < limit) {
      sizeBytes += this.#entries[end]?.data.length ?? 0;
      if (sizeBytes > maxBytes && end > first) break;
      end++;
    }
    return this.#entries.slice(first, end);
  }

  /**
   * Returns the lowest index after which the entries up to `through` have at most `maxBytes` of payload. The result is 0 if
   * all of them fit.
   */
  startOfLast(maxBytes: number, through: number): number {
    let [low, high] = [0, Math.min(through, this.lastIndex) - this.#start.index];
    const least = (this.#totals[high] ?? 0) - maxBytes;
    while (low < high) {
      const middle = Math.floor((low + high) / 2);
      if ((this.#totals[middle] ?? 0) < least) low = middle + 1;
      else high = middle;
    }
    return low === 0 ? 0 : this.#start.index + low;
  }

  #count({ data }: Entry): void {
    this.#totals.push((this.#totals.at(-1) ?? 0) + data.length);
  }

  append(entries: readonly Entry[]): void {
    for (const entry of entries) {
      invariant(entry.index === this.lastIndex + 1, () => `entry ${entry.index} does not follow ${this.lastIndex}`);
      invariant(entry.term >= this.lastTerm, () => `entry ${entry.index} has an older term than the log's end`);
      this.#entries.push(entry);
      this.#count(entry);
      this.#unsyncedBytes += entry.data.length + bytesPerEntry;
    }
  }

  /**
   * Adds a leader's entries, which must follow a position where both logs agree. Entries that already match are kept.
   * The log is truncated only at a real conflict: the same index with another term (paper, section 5.3, step 3;
   * truncation without conflict).
   */
  merge(entries: readonly Entry[]): void {
    const firstNew = entries.findIndex((entry) => this.termAt(entry.index) !== entry.term);
    const entry = entries[firstNew];
    if (entry === undefined) return;
    if (entry.index <= this.lastIndex) this.#truncateFrom(entry.index);
    this.append(entries.slice(firstNew));
  }

  #truncateFrom(index: number): void {
    invariant(
      index > this.#commitIndex,
      () => `committed entry ${index} would be replaced (commit ${this.#commitIndex})`,
    );
    this.#entries.length = index - this.#start.index - 1;
    this.#totals.length = this.#entries.length + 1;
    this.#stableIndex = Math.min(this.#stableIndex, index - 1);
    // The running write stores the old entries, so it must not mark their replacements as durable (async append ABA).
    if (this.#writingThrough !== null) this.#writingThrough = Math.min(this.#writingThrough, index - 1);
  }

  /** Raises the commit index. A lower index is ignored (index monotonicity). */
  commitTo(index: number): void {
    if (index <= this.#commitIndex) return;
    invariant(index <= this.lastIndex, () => `commit index ${index} lies past the log's end ${this.lastIndex}`);
    this.#commitIndex = index;
  }

  /**
   * Returns the largest index at or before `index` whose term is at most `term`. Another log that has `term` at `index`
   * cannot match this log after the result. This lets the leader skip all conflicting entries in one round trip.
   */
  lastIndexWithTermAtMost(index: number, term: number): number {
    if (index <= this.#start.index) return index;
    let low = this.#start.index;
    let high = Math.min(index, this.lastIndex);
    while (low < high) {
      const middle = Math.ceil((low + high) / 2);
      if (this.knownTermAt(middle) <= term) low = middle;
      else high = middle - 1;
    }
    return low;
  }

  get hasUnwritten(): boolean {
    return this.lastIndex > Math.max(this.#stableIndex, this.#start.index);
  }

  /** Returns every entry that is not durable yet. The caller stores the entries and then calls `endWrite`. */
  beginWrite(): readonly Entry[] {
    invariant(this.#writingThrough === null, 'a second log write was begun');
    this.#writingThrough = this.lastIndex;
    return this.#unsynced();
  }

  #unsynced(): readonly Entry[] {
    return this.between(Math.max(this.#stableIndex, this.#start.index), this.lastIndex);
  }

  /** Marks the entries from `beginWrite` as durable, except those that were replaced during the write. */
  endWrite(): void {
    invariant(this.#writingThrough !== null, 'a log write ended that was not begun');
    this.#stableIndex = Math.max(this.#stableIndex, this.#writingThrough);
    this.#writingThrough = null;
    const left = this.#unsynced();
    this.#unsyncedBytes = payloadBytes(left) + left.length * bytesPerEntry;
  }

  /**
   * Empties the log and restarts it after a received snapshot. Until the snapshot is stored, only entries up to the old
   * commit index count as durable.
   */
  restartAt(snapshot: SnapshotMeta): void {
    invariant(snapshot.index > this.#commitIndex, 'an old snapshot would replace a newer log');
    this.#stableIndex = Math.min(this.#stableIndex, this.#commitIndex);
    if (this.#writingThrough !== null) this.#writingThrough = this.#stableIndex;
    this.#start = { index: snapshot.index, term: snapshot.term };
    this.#entries = [];
    this.#totals = [0];
    this.#commitIndex = snapshot.index;
  }

  /** Records that the received snapshot is stored, which makes everything up to `index` durable. */
  snapshotDurable(index: number): void {
    this.#stableIndex = Math.max(this.#stableIndex, index);
    this.#writingThrough = null;
  }

  /** Forgets entries at or before `throughIndex`. */
  compact(throughIndex: number): void {
    if (throughIndex <= this.#start.index) return;
    invariant(throughIndex <= this.#commitIndex, () => `entry ${throughIndex} is not committed and would be compacted`);
    const term = this.knownTermAt(throughIndex);
    this.#entries = this.#entries.slice(throughIndex - this.#start.index);
    this.#totals = this.#totals.slice(throughIndex - this.#start.index);
    this.#start = { index: throughIndex, term };
  }
}

export function payloadBytes(entries: readonly Entry[]): number {
  let sizeBytes = 0;
  for (const entry of entries) sizeBytes += entry.data.length;
  return sizeBytes;
}
