import type { Entry, RestoredState } from '../../../src/consensus/raft/types.ts';
import type { Storage } from '../../../src/consensus/storage/storage.ts';
import type { RandomInteger } from '../raft/harness/random.ts';
import { append, entry, hardState, snapshotAt, staged } from './samples.ts';

/** What storage ought to hold, as a plain array, and random changes of both. */
export class LogModel {
  readonly #random: RandomInteger;
  #state: RestoredState = {
    hardState: hardState(0),
    snapshot: snapshotAt(0, 0),
    logStart: { index: 0, term: 0 },
    entries: [],
  };
  /** After the change in progress. */
  #next: RestoredState | null = null;

  constructor(random: RandomInteger) {
    this.#random = random;
  }

  get restored(): RestoredState {
    return this.#state;
  }

  /** What a start may find after a crash: the state before the change in progress, and after it. */
  get possible(): readonly RestoredState[] {
    return this.#next ? [this.#state, this.#next] : [this.#state];
  }

  /** The member continues with one of the possible states. */
  continueFrom(state: RestoredState): void {
    this.#state = state;
    this.#next = null;
  }

  get #lastIndex(): number {
    return this.#state.logStart.index + this.#state.entries.length;
  }

  #termAt(index: number): number {
    const { logStart, entries } = this.#state;
    return entries[index - logStart.index - 1]?.term ?? logStart.term;
  }

  /** Returns a number in `[from, to]`. */
  #between(from: number, to: number): number {
    return from + this.#random(to - from + 1);
  }

  /** One change that a member might make. @returns what it was, for people */
  async change(storage: Storage): Promise<string> {
    const kind = this.#random(10);
    if (kind < 5) return this.#append(storage, this.#lastIndex + 1);
    const { hardState: stored, snapshot } = this.#state;
    const committed = Math.max(stored.commitIndex, snapshot.index);
    if (kind < 7) return this.#append(storage, this.#between(committed + 1, this.#lastIndex + 1));
    if (kind < 9 && committed > snapshot.index) return this.#takeSnapshot(storage, committed);
    if (this.#random(4) > 0) return this.#append(storage, this.#lastIndex + 1, 0);
    return this.#install(storage, committed);
  }

  async #changeTo(next: RestoredState, change: () => Promise<unknown>): Promise<void> {
    this.#next = next;
    await change();
    this.continueFrom(next);
  }

  async #append(storage: Storage, from: number, count = this.#between(1, 12)): Promise<string> {
    const { hardState: stored, logStart, entries } = this.#state;
    const term = stored.term + (from <= this.#lastIndex || this.#random(3) === 0 ? 1 : 0);
    const added = Array.from({ length: count }, (_, i) => this.#entry(from + i, term));
    const lastIndex = count > 0 ? from + count - 1 : this.#lastIndex;
    const commitIndex = this.#between(stored.commitIndex, Math.max(stored.commitIndex, from - 1));
    const next = hardState(term, term === stored.term ? stored.votedFor : 'b', commitIndex);
    const kept = count > 0 ? entries.slice(0, from - logStart.index - 1) : entries;
    await this.#changeTo({ ...this.#state, hardState: next, entries: [...kept, ...added] }, () =>
      storage.write(append(next, ...added)),
    );
    return `append ${from} to ${lastIndex} in term ${term}, committed ${commitIndex}`;
  }

  /** Now and then so large that a write needs a larger file than usual. */
  #entry(index: number, term: number): Entry {
    return entry(index, term, `${index}/${term};`.repeat(this.#random(40) === 0 ? 2_000 : this.#random(40)));
  }

  async #takeSnapshot(storage: Storage, committed: number): Promise<string> {
    const { snapshot, logStart, entries } = this.#state;
    const index = this.#between(snapshot.index + 1, committed);
    const through = this.#between(logStart.index, index);
    const meta = snapshotAt(index, this.#termAt(index));
    const next = {
      ...this.#state,
      snapshot: meta,
      logStart: { index: through, term: this.#termAt(through) },
      entries: entries.slice(through - logStart.index),
    };
    await this.#changeTo(next, async () =>
      storage.commitSnapshot(await staged(storage, meta, `at ${index}`, this.#random(3)), through),
    );
    return `snapshot at ${index}, compacted through ${through}`;
  }

  async #install(storage: Storage, committed: number): Promise<string> {
    const index = this.#between(committed + 1, committed + 30);
    const term = this.#state.hardState.term + 1;
    const meta = snapshotAt(index, term);
    const next = { hardState: hardState(term, null, index), snapshot: meta, logStart: { index, term }, entries: [] };
    await this.#changeTo(next, async () => {
      await staged(storage, meta, `from the leader at ${index}`, 2);
      await storage.write({ hardState: next.hardState, entries: [], snapshot: meta });
    });
    return `install ${index}`;
  }
}
