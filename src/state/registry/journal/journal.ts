/** The values that every entry of a journal has. */
export interface JournalEntry {
  /** The number grows by one with each entry. */
  readonly number: number;
  readonly type: string;
  /** The lease clock when the entry was added. Entries age by this clock, so a wrong wall clock cannot erase them. */
  readonly atLeaseMs: number;
}

/** The limits are part of the replicated state's rules, so a change of them needs a new feature level. */
export interface JournalLimits {
  /** Each type has its own limit, so that frequent entries cannot displace rare entries. */
  readonly entriesPerType: number;
  /** The types whose limit differs from `entriesPerType`. */
  readonly entriesOfType?: Readonly<Record<string, number>>;
  readonly maxAgeMs: number;
}

/** A bounded list of entries in the replicated state. The latest entry never ages out, because it carries the numbering. */
export class Journal<Entry extends JournalEntry> {
  readonly #limits: JournalLimits;
  #entries: readonly Entry[] = [];
  /** The number of entries of each type. */
  readonly #counts = new Map<string, number>();

  constructor(limits: JournalLimits) {
    this.#limits = limits;
  }

  /** The entries, oldest first. A change replaces the list, so a reader or a snapshot needs no copy of it. */
  get entries(): readonly Entry[] {
    return this.#entries;
  }

  restore(entries: readonly Entry[]): void {
    this.#entries = entries;
    this.#counts.clear();
    for (const { type } of entries) this.#counts.set(type, (this.#counts.get(type) ?? 0) + 1);
  }

  add(entry: Omit<Entry, 'number'>): void {
    const number = (this.#entries.at(-1)?.number ?? 0) + 1;
    const count = this.#counts.get(entry.type) ?? 0;
    const entries = this.#entries.concat({ number, ...entry } as Entry);
    if (count < (this.#limits.entriesOfType?.[entry.type] ?? this.#limits.entriesPerType)) {
      this.#counts.set(entry.type, count + 1);
    } else {
      entries.splice(this.positionToDrop(entries, entry.type), 1);
    }
    this.#entries = entries;
  }

  /** Chooses the entry that makes room when a type has exceeded its limit. The new entry is the last of `entries`. */
  protected positionToDrop(entries: readonly Entry[], type: string): number {
    return entries.findIndex((entry) => entry.type === type);
  }

  /** The new entry must have the number, the type and the age of the earlier entry. */
  protected replace(earlier: Entry, entry: Entry): void {
    const entries = this.#entries.slice();
    entries[entries.lastIndexOf(earlier)] = entry;
    this.#entries = entries;
  }

  /** Drops the entries that are too old at this time of the lease clock. */
  forget(leaseMs: number): void {
    const oldestMs = leaseMs - this.#limits.maxAgeMs;
    const last = this.#entries.length - 1;
    if (last < 1 || (this.#entries[0]?.atLeaseMs ?? 0) >= oldestMs) return;
    this.restore(this.#entries.filter(({ atLeaseMs }, position) => atLeaseMs >= oldestMs || position === last));
  }
}
