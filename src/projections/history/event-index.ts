import type { HistoryQuery } from '../../shared/model/history.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import { datacenterOf, localDatacenter } from '../../shared/replicated/datacenters.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { eventHeaderOf } from '../../state/registry/catalog/packed-events.ts';
import { isLocalEvent } from './local-events.ts';
import { isKept, isOmitted } from './omitted-events.ts';

/*
 * The index of stored events has one row for each page, so that a search reads only the pages that can match.
 *
 * Row, little-endian:
 *    0 number of events    4 time of the first event    12 earliest time    20 hashes of names and ids, 4 bytes each
 *
 * The names and ids of copies from other regions are hashed with a prefix, so that a search for local events skips the
 * pages in which only copies of a service changed.
 */

const hashesAt = 20;

/** This prefix is stored in hashes, so it must not change. No name or id begins with it. */
const copyPrefix = '\n';

/** The hashes of a page without a local event begin with these two. No other row does, because no row repeats a hash. */
const onlyCopies = [0, 0] as const;

export interface IndexRow {
  readonly firstRevision: number;
  readonly lastRevision: number;
  readonly firstMs: number;
  /** The clock of a leader can go back, so this need not be the time of the first event. */
  readonly earliestMs: number;
  readonly hashes: Buffer;
}

export function encodeIndexRow(page: readonly RegistryEvent[]): Buffer {
  const distinct = new Set<number>();
  // One placeholder stands for all. It is no local event, so a search for those skips a page that has nothing else.
  for (const event of page.filter(isKept).concat(page.find(isOmitted) ?? [])) {
    const { name, id } = eventHeaderOf(event).instance.registration;
    const prefix = isLocalEvent(event) ? '' : copyPrefix;
    distinct.add(hashOfText(prefix + name)).add(hashOfText(prefix + id));
  }
  const hashes = page.some(isLocalEvent) ? [...distinct] : [...onlyCopies, ...distinct];
  const times = page.map(({ atMs }) => atMs);
  const row = Buffer.alloc(hashesAt + 4 * hashes.length);
  row.writeUInt32LE(page.length, 0);
  row.writeDoubleLE(times[0] ?? 0, 4);
  let at = row.writeDoubleLE(Math.min(...times), 12);
  for (const hash of hashes) at = row.writeInt32LE(hash, at);
  return row;
}

export function decodeIndexRow(firstRevision: number, row: Buffer): IndexRow {
  return {
    firstRevision,
    lastRevision: firstRevision + row.readUInt32LE(0) - 1,
    firstMs: row.readDoubleLE(4),
    earliestMs: row.readDoubleLE(12),
    hashes: row.subarray(hashesAt),
  };
}

/**
 * A query for more services is not narrowed by name, because looking for each would take longer than decoding the
 * events.
 */
const maxServices = 16;

/** The conditions of a query that the index can test: service names, an instance id, the region, and a time range. */
export class IndexSearch {
  readonly sinceMs: number;
  readonly #untilMs: number;
  /**
   * Every matching event has one of these as its service name or instance id. The list is empty if names cannot narrow
   * the search.
   */
  readonly names: readonly string[];
  readonly #hashes: readonly Buffer[];
  readonly #isLocal: boolean;

  constructor(query: HistoryQuery) {
    const { services = [], instance_id } = query;
    [this.sinceMs, this.#untilMs] = timesOf(query);
    this.names = instance_id !== undefined ? [instance_id] : services.length <= maxServices ? services : [];
    this.#isLocal = datacenterOf(query) === localDatacenter;
    const hashed = this.#isLocal ? this.names : this.names.flatMap((name) => [name, copyPrefix + name]);
    this.#hashes = hashed.map((name) => {
      const bytes = Buffer.alloc(4);
      bytes.writeInt32LE(hashOfText(name));
      return bytes;
    });
  }

  get canSkip(): boolean {
    return this.names.length > 0 || Number.isFinite(this.#untilMs);
  }

  /** Whether the page of this index row may contain a match. False positives are possible. */
  mayMatch({ earliestMs, hashes }: IndexRow): boolean {
    if (earliestMs >= this.#untilMs || (this.#isLocal && hasOnlyCopies(hashes))) return false;
    return this.#hashes.length === 0 || this.#hashes.some((hash) => hashes.includes(hash));
  }
}

function hasOnlyCopies(hashes: Buffer): boolean {
  return hashes.length > 4 * onlyCopies.length && onlyCopies.every((hash, at) => hashes.readInt32LE(4 * at) === hash);
}

/** Returns the query's time range in milliseconds. The start is inclusive, and the end is exclusive. */
export function timesOf({ since, until }: Pick<HistoryQuery, 'since' | 'until'>): readonly [number, number] {
  return [since ? Date.parse(since) : Number.NEGATIVE_INFINITY, until ? Date.parse(until) : Number.POSITIVE_INFINITY];
}
