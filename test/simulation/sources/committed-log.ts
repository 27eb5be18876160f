import type { Entry } from '../../../src/consensus/raft/types.ts';
import type { Host } from '../hosts.ts';

/** Finds out which entries are committed from what the members store, so that checks see every change exactly once. */
export class CommittedLog {
  readonly #hosts: readonly Host[];
  /** Each host has one map, with the entry that the host stored last at each index. */
  readonly #logs: readonly ReadonlyMap<number, Entry>[];
  #nextIndex: number;

  /**
   * The hosts must not have started yet.
   * @param restoredIndex the last entry of the backup from which the cluster begins
   */
  constructor(hosts: readonly Host[], restoredIndex = 0) {
    this.#nextIndex = restoredIndex + 1;
    this.#hosts = hosts;
    this.#logs = hosts.map((host) => {
      const log = new Map<number, Entry>();
      const keep = ({ entries }: { readonly entries: readonly Entry[] }) => {
        for (const entry of entries) log.set(entry.index, entry);
      };
      host.storageObserver = {
        opened: ({ restored }) => keep(restored),
        writeBegun: keep,
        writeCompleted() {},
        compacting() {},
      };
      return log;
    });
  }

  /** Yields the entries that some member has applied since the last call. */
  *newEntries(): Generator<Entry> {
    // The status of a member is expensive, and most events store nothing.
    if (!this.#logs.some((log) => log.has(this.#nextIndex))) return;
    const appliedIndex = Math.max(...this.#hosts.map(({ member }) => member?.status().appliedIndex ?? 0));
    while (this.#nextIndex <= appliedIndex) yield this.#entryOfMajority(this.#nextIndex++);
  }

  /** A leader with a slow disk can apply an entry before it stores the entry, so one log is no proof. */
  #entryOfMajority(index: number): Entry {
    const stored = this.#logs.flatMap((log) => log.get(index) ?? []);
    const entry = stored.find(
      ({ term }) => stored.filter((other) => other.term === term).length > this.#logs.length / 2,
    );
    if (!entry) throw new Error(`Entry ${index} was applied, but no majority of the members has stored it.`);
    return entry;
  }
}
