import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import { isLost, Roster } from './roster.ts';
import { linesOf, type StoredRoster } from './stored-rosters.ts';

const none: readonly Roster[] = [];

/**
 * Holds the rosters of all services, with their total memory and their digest. Every change of a listed roster must stand
 * between `willChange` and `changed`.
 */
export class RosterTable {
  /** The estimated heap of all that the rosters keep of instances that are no longer listed. */
  departedBytes = 0;
  /** The sum of the digests of all rosters, modulo 2^32. */
  digest = 0;
  /** The rosters that time can still change. */
  readonly ageing = new Set<Roster>();
  /** The rosters that know more than the catalog shows. */
  readonly unsettled = new Set<Roster>();
  /** The unsettled rosters whose last instance has crashed or expired. */
  readonly lost = new Set<Roster>();
  /** A list is replaced instead of being changed. */
  readonly #byService = new Map<string, readonly Roster[]>();
  /**
   * Each running `storing` gets the lines that a roster had before its first change. The references are weak, because a
   * caller can abandon the generator.
   */
  readonly #captures = new Set<WeakRef<Map<Roster, StoredRoster[]>>>();

  get byService(): ReadonlyMap<string, readonly Roster[]> {
    return this.#byService;
  }

  of(service: string): readonly Roster[] {
    return this.#byService.get(service) ?? none;
  }

  /** Returns the roster of a service in an environment, and adds an empty one if there is none. */
  ensure(service: string, environment: Environment): Roster {
    for (const roster of this.of(service)) if (roster.environment === environment) return roster;
    const roster = new Roster(service, environment);
    this.#byService.set(service, this.of(service).concat(roster));
    return roster;
  }

  willChange(roster: Roster): void {
    for (const reference of this.#captures) {
      const earlier = reference.deref();
      if (!earlier) this.#captures.delete(reference);
      else if (!earlier.has(roster)) earlier.set(roster, linesOf(roster));
    }
  }

  /** Updates the totals, and removes the roster if it has become empty. */
  changed(roster: Roster): void {
    if (roster.serving === 0 && roster.isAtRest) {
      this.remove(roster);
      return;
    }
    this.#count(roster, roster.departedBytes, roster.digest);
    if (roster.dueMs === Number.POSITIVE_INFINITY) this.ageing.delete(roster);
    else this.ageing.add(roster);
    if (roster.isAtRest) this.unsettled.delete(roster);
    else this.unsettled.add(roster);
    if (roster.last && isLost(roster.last) && !roster.isAtRest) this.lost.add(roster);
    else this.lost.delete(roster);
  }

  /** Also works for a roster that an error has left half changed. */
  remove(roster: Roster): void {
    const others = this.of(roster.service).filter((each) => each !== roster);
    if (others.length > 0) this.#byService.set(roster.service, others);
    else this.#byService.delete(roster.service);
    this.ageing.delete(roster);
    this.unsettled.delete(roster);
    this.lost.delete(roster);
    this.#count(roster, 0, 0);
  }

  #count(roster: Roster, bytes: number, digest: number): void {
    this.departedBytes += bytes - roster.countedBytes;
    this.digest = (this.digest + digest - roster.countedDigest) >>> 0;
    roster.countedBytes = bytes;
    roster.countedDigest = digest;
  }

  /** Returns the lines of all rosters as they are at the first step, even if they change between the slices. */
  *storing(): Sliced<StoredRoster[]> {
    const earlier = new Map<Roster, StoredRoster[]>();
    const reference = new WeakRef(earlier);
    this.#captures.add(reference);
    const lines: StoredRoster[] = [];
    for (const rosters of [...this.#byService.values()]) {
      for (const roster of rosters) for (const line of earlier.get(roster) ?? linesOf(roster)) lines.push(line);
      if (slice.isOver()) yield;
    }
    this.#captures.delete(reference);
    return lines;
  }
}
