import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import type { Environment } from '../../shared/replicated/records.ts';

/** A table keeps at most this many entries that have an end. It drops those first that would end first. */
export const maxTimedEntries = 10_000;

/** Finding the entries to drop takes a sort, so each sort frees more than it must. */
const keptTimedEntries = maxTimedEntries * 0.8;

/** A fact about one service in one environment. An entry is immutable, so a snapshot can refer to it. */
export interface ClaimEntry {
  readonly service: string;
  readonly environment: Environment;
  /** The peer region whose copies the entry is about. It replaces the environment as the key of the entry. */
  readonly region?: string;
  /** The entry ends at this time on the wall clock of the log. */
  readonly untilMs?: number | undefined;
}

/** Holds at most one entry for each service and key. No result depends on the order in which they were added. */
export class ClaimTable<Entry extends ClaimEntry> {
  /** The sum of the hashes of all entries, modulo 2^32. */
  digest = 0;
  size = 0;
  readonly #byService = new Map<string, Map<string, Entry>>();
  readonly #timed = new Set<Entry>();
  /** No entry ends before this time. */
  #dueMs = Number.POSITIVE_INFINITY;

  /** The entries of each service that has any, by their key. */
  get byService(): ReadonlyMap<string, ReadonlyMap<string, Entry>> {
    return this.#byService;
  }

  get timed(): ReadonlySet<Entry> {
    return this.#timed;
  }

  get(service: string, key: string): Entry | undefined {
    return this.#byService.get(service)?.get(key);
  }

  entriesOf(service: string): Entry[] {
    return [...(this.#byService.get(service)?.values() ?? [])];
  }

  set(entry: Entry): void {
    const { service, untilMs } = entry;
    this.delete(service, keyOf(entry));
    this.#byService.set(service, (this.#byService.get(service) ?? new Map()).set(keyOf(entry), entry));
    this.#count(entry, 1);
    if (untilMs === undefined) return;
    this.#timed.add(entry);
    this.#dueMs = Math.min(this.#dueMs, untilMs);
  }

  /** @returns whether there was such an entry */
  delete(service: string, key: string): boolean {
    const entries = this.#byService.get(service);
    const entry = entries?.get(key);
    if (!entries || !entry) return false;
    entries.delete(key);
    if (entries.size === 0) this.#byService.delete(service);
    this.#timed.delete(entry);
    this.#count(entry, -1);
    return true;
  }

  #count(entry: Entry, change: 1 | -1): void {
    this.size += change;
    this.digest = (this.digest + change * hashOfText(JSON.stringify(entry))) >>> 0;
  }

  /** Whether `takeEnded` may have work. */
  isDue(nowMs: number): boolean {
    return nowMs >= this.#dueMs || this.#timed.size > maxTimedEntries;
  }

  /** Removes and returns the entries whose time is over, and those that exceed the limit. */
  takeEnded(nowMs: number): Entry[] {
    const timed = [...this.#timed];
    const isFull = timed.length > maxTimedEntries;
    if (isFull) timed.sort(latestFirst);
    const ended = timed.filter(({ untilMs = 0 }, at) => nowMs >= untilMs || (isFull && at >= keptTimedEntries));
    for (const entry of ended) this.delete(entry.service, keyOf(entry));
    this.#dueMs = Number.POSITIVE_INFINITY;
    for (const { untilMs = 0 } of this.#timed) this.#dueMs = Math.min(this.#dueMs, untilMs);
    return ended;
  }
}

const keyOf = ({ region, environment }: ClaimEntry): string => region ?? environment;

/** The names break ties, because the order in the table can differ between members. */
function latestFirst(a: ClaimEntry, b: ClaimEntry): number {
  const isBefore = a.service === b.service ? keyOf(a) < keyOf(b) : a.service < b.service;
  return (b.untilMs ?? 0) - (a.untilMs ?? 0) || (isBefore ? -1 : 1);
}

export const roundedUp = (timeMs: number, stepMs: number): number => Math.ceil(timeMs / stepMs) * stepMs;
