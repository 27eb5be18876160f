/** Finds the instances that a drain reaches besides the named one: the other workers of a server, or the other ids of a process. */

import { hasPeerAtAddress } from '../../../shared/replicated/drains/addresses.ts';
import { processOf } from '../../../shared/replicated/drains/processes.ts';
import type { StoredRun } from '../../../shared/replicated/drains/runs.ts';
import { drainingServerOf, drainsWith } from '../../../shared/replicated/drains/servers.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Instance, Tombstone } from '../../../shared/replicated/machine.ts';
import type { StoredMaintenance } from '../../../shared/replicated/maintenance.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import type { Row } from '../catalog/rows.ts';
import type { Part, RowGroup } from '../catalog/sites.ts';
import type { Tombstones } from '../memories.ts';
import { hasOwnDrain, isHeldBy, resumesMaintenance } from './process-drains.ts';
import { ProcessIds } from './process-ids.ts';
import { siteHashOf } from './removed-drains.ts';
import { isOfSameServer } from './runs.ts';
import type { Now } from './turns.ts';

/** A listed or removed instance whose drain a run holds. */
export interface Restarting extends Pick<Registration, 'name' | 'id' | 'metadata'> {
  readonly leaseId: number;
  readonly settings: StoredMaintenance;
  /** This time of the leader's wall clock is absent while the instance is listed. */
  readonly removedAtMs?: number;
}

/** This class only reads, and has no state of its own. */
export class RelatedInstances {
  readonly #now: Now;
  readonly #catalog: ReadonlyCatalog;
  readonly #tombstones: Tombstones;

  constructor(now: Now, catalog: ReadonlyCatalog, tombstones: Tombstones) {
    this.#now = now;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
  }

  isWorker(registration: Registration): boolean {
    return this.#now.has.servers && drainingServerOf(registration) !== undefined;
  }

  processOf(registration: Registration): string | undefined {
    return this.#now.has.processes ? processOf(registration) : undefined;
  }

  idsOfProcess(own: Registration): ProcessIds {
    return new ProcessIds(this.#catalog, own, this.#now.has);
  }

  /** Returns the listed instances that share the drain of `own`. An instance has either other workers or other ids. */
  beside(own: Registration): Instance[] {
    return [...this.workersBeside(own), ...this.idsOfProcess(own).others()];
  }

  /** Works like `beside(own).some(matches)` for a part of the instances, but stops at the first match. */
  isAnyBeside(own: Registration, part: Part, matches: (other: InstanceHeader) => boolean): boolean {
    const isWanted = (each: Row): boolean =>
      each.registration.id !== own.id && matches(each) && this.isWorker(each.registration.unpack());
    return this.#workersOf(own)?.some(part, isWanted) ?? this.idsOfProcess(own).lastOther(part, matches) !== undefined;
  }

  /** Returns the listed workers of the same server, without the id of `own`. */
  workersBeside(own: Registration): Instance[] {
    const isBeside = drainsWith(own);
    return (this.#workersOf(own)?.list('all') ?? [])
      .map(instanceOf)
      .filter(({ registration }) => isBeside(registration));
  }

  #workersOf(own: Registration): RowGroup | undefined {
    return this.isWorker(own) ? this.#catalog.service(own.name)?.sites().groupOf(own) : undefined;
  }

  #groupsAt(registration: Registration): Iterable<RowGroup> {
    return this.#catalog.service(registration.name)?.sites().groupsAt(registration) ?? [];
  }

  /** Whether another server or process runs at the address of an instance, as behind a load balancer. */
  hasPeerAtAddress(instance: Instance): boolean {
    const { registration } = instance;
    const own = this.#workersOf(registration) ?? this.idsOfProcess(registration).group;
    for (const group of this.#groupsAt(registration))
      if (group.key !== own?.key && group.some('all', (each) => hasPeerAtAddress(instance, [instanceOf(each)])))
        return true;
    return false;
  }

  /**
   * Returns `id`, and the ids that share its drain: the other workers of its server or the other ids of its process, also
   * those that have left during a restart. A leader comes last, so that no worker is elected just before its own drain.
   */
  idsOfServer(name: string, id: string): string[] {
    const listed = this.#catalog.find(name, id);
    if (listed && this.processOf(listed.registration) && resumesMaintenance(listed)) return [id];
    const run = listed ? listed.maintenance?.run : this.#tombstones.find(name, id)?.drain?.settings.run;
    const ofRun = this.sharingRun(name, run);
    const workers = listed ? this.beside(listed.registration).map(({ registration }) => registration) : [];
    const leads = (each: string): number => Number(this.#catalog.headerOf(name, each)?.leaderToken !== undefined);
    return [...new Set([id, ...[...workers, ...ofRun].map((each) => each.id)])].sort((a, b) => leads(a) - leads(b));
  }

  /**
   * Returns the ids that a maintenance of `id` reaches. It spares the newer ids of a process, because a program may begin
   * its maintenance after its successor has registered.
   */
  idsOfMaintenance(name: string, id: string): string[] {
    const named = this.#catalog.find(name, id);
    if (!named) return this.idsOfServer(name, id);
    const ids = this.idsOfProcess(named.registration);
    const newer = ids.others().filter((each) => ids.isOlder(named, each));
    return omit(this.idsOfServer(name, id), newer);
  }

  /**
   * Returns the ids that an operator's drain of `id` reaches, or its undo. The drain of an earlier id is a way to get rid of
   * that id, so it spares the running process, and outlasts the drains of that process.
   */
  idsOfPlainDrain(name: string, id: string, begins: boolean): string[] {
    const named = this.#catalog.find(name, id);
    if (!named) return this.idsOfServer(name, id);
    if (begins && this.idsOfProcess(named.registration).hasNewerThan(named)) return [id];
    return omit(this.idsOfServer(name, id), this.setAsideBy(named));
  }

  /** Returns the earlier ids with an operator's drain of their own, which outlasts that of `named`. */
  setAsideBy(named: Instance): Instance[] {
    const ids = this.idsOfProcess(named.registration);
    const others = ids.others();
    const newest = ids.newestOf([named, ...others]);
    return others.filter((each) => ids.isOlder(each, newest) && hasOwnDrain(each, named));
  }

  /** Returns the id with the newest lease among those that have an operator's drain and are not in `setAsideBy(named)`. */
  lastSharingWith(named: Instance): Instance | undefined {
    const ids = this.idsOfProcess(named.registration);
    const isSetAside = (each: InstanceHeader): boolean =>
      hasOwnDrain(each, named) && (ids.isOlder(each, named) || ids.hasNewerThan(each));
    const last = ids.lastOther('all', (each) => isHeldBy(each, 'operator') && !isSetAside(each));
    return last && instanceOf(last);
  }

  /** Whether a run holds the drain of any listed or removed instance of a service. */
  hasAnyRun(name: string): boolean {
    return this.#catalog.restarting.idsOf(name).size > 0 || this.#tombstones.restarts.hasAnyRun(name);
  }

  /** Returns the listed or removed instance with this id, if a run holds its drain. */
  findRestarting(name: string, id: string): Restarting | undefined {
    const instance = this.#catalog.find(name, id);
    if (instance?.maintenance?.run) {
      const { registration, leaseId, maintenance: settings } = instance;
      return { name, id, metadata: registration.metadata, leaseId, settings };
    }
    const tombstone = this.#tombstones.find(name, id);
    if (!tombstone?.drain?.settings.run) return undefined;
    const { metadata, settings } = tombstone.drain;
    return { name, id, metadata, leaseId: tombstone.leaseId, settings, removedAtMs: tombstone.atWallMs };
  }

  /** Returns the instances of a service whose drain this run holds, with the newest first. */
  heldByRun(name: string, run: string): Restarting[] {
    return this.#newestFirst(
      name,
      this.#catalog.restarting.idsOfRun(name, run),
      this.#tombstones.restarts.ofRun(name, run),
    );
  }

  /** Returns the listed and removed workers of a server, or ids of a process, that share a run, with the newest first. */
  sharingRun(name: string, run: StoredRun | undefined): Restarting[] {
    if (run?.server === undefined) return [];
    return this.heldByRun(name, run.id).filter(({ settings }) => isOfSameServer(run, settings.run));
  }

  /** Returns the instance, or the workers of the server, whose restart a registration at this address continues. */
  restartingAt(registration: Registration): Restarting[] {
    const { name } = registration;
    const place = this.hasAnyRun(name) ? siteHashOf(registration) : undefined;
    if (place === undefined) return [];
    const rows = [...this.#groupsAt(registration)].flatMap((group) => group.list('namedOrRestarting'));
    const listed = rows.map((row) => row.registration.id);
    const atPlace = this.#newestFirst(name, listed, this.#tombstones.restarts.at(name, place));
    const newest = atPlace.find(({ settings }) => !settings.run?.sharesAddress);
    if (!newest) return [];
    const all = [newest, ...this.sharingRun(name, newest.settings.run).filter(({ id }) => id !== newest.id)];
    return all.some(({ settings }) => settings.run?.sharesAddress) ? [] : all;
  }

  #newestFirst(name: string, listed: Iterable<string>, removed: Iterable<Tombstone>): Restarting[] {
    const ids = [...listed, ...Array.from(removed, ({ id }) => id)];
    return ids.flatMap((id) => this.findRestarting(name, id) ?? []).sort((a, b) => b.leaseId - a.leaseId);
  }
}

function omit(ids: readonly string[], omitted: readonly Instance[]): string[] {
  const skipped = new Set(omitted.map(({ registration }) => registration.id));
  return ids.filter((each) => !skipped.has(each));
}
