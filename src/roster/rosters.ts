import { type Sliced, slice } from '../base/slices.ts';
import { siteOf } from '../model/drains/addresses.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import { isNodeInstance, standsForNodes } from '../model/nodes/nodes.ts';
import type { EventOutline } from '../model/outline.ts';
import { type Outline, wholeOf } from '../model/outline.ts';
import { assumedEnvironment, type Environment } from '../model/records.ts';
import { isServing, isTakenAsUp } from '../model/traffic.ts';
import { type HasTwin, type Input, next } from './next.ts';
import { isFlapping } from './relapses.ts';
import { isGone, Roster, type Vacancy } from './roster.ts';
import { ServingSites } from './serving-sites.ts';
import { bootedHostsOf, isEviction, isRemoval, sightingOf, sightingOfListed } from './sightings.ts';
import { linesOf, type StoredRoster, sortUnclaimed, withLine } from './stored-rosters.ts';

/** All rosters together remember about this many instances that are no longer listed. No quota covers those. */
const maxRemembered = 50_000;

/** Returns the local instances of a service, as they are directly after the latest event. */
export type ListedOf = (service: string) => Iterable<Outline>;

export type ReadonlyRosters = Pick<Rosters, 'of' | 'unsettledServices' | 'notableServices'>;

const none: readonly Roster[] = [];

/**
 * Keeps the rosters of all services, and tells each of them the events that concern it. Equal events and times give equal
 * rosters. Only the reports read them: no command's result depends on a roster, so a rule can change without a feature level.
 */
export class Rosters {
  readonly #listedOf: ListedOf;
  readonly #byService = new Map<string, readonly Roster[]>();
  /** The rosters that time can still change. */
  readonly #ageing = new Set<Roster>();
  readonly #sites = new Map<string, ServingSites>();
  #remembered = 0;
  #second = 0;

  constructor(listedOf: ListedOf) {
    this.#listedOf = listedOf;
  }

  /** Returns the rosters of a service, one for each of its environments. They change with the next event. */
  of(service: string): readonly Roster[] {
    return this.#byService.get(service) ?? none;
  }

  /** Returns the services about which a roster knows more than the catalog shows. */
  unsettledServices(): Set<string> {
    const names = new Set<string>();
    for (const [name, rosters] of this.#byService) if (!rosters.every(isAtRest)) names.add(name);
    return names;
  }

  /** Returns the unsettled services without the finished jobs, of which there can be tens of thousands. */
  notableServices(): Set<string> {
    const names = new Set<string>();
    for (const [name, rosters] of this.#byService)
      if (!rosters.every(isAtRest) && !rosters.every(isFinishedJob)) names.add(name);
    return names;
  }

  /** Takes the event of a local instance. @returns the vacancy that the event has closed */
  take(event: RegistryEvent): Vacancy | undefined {
    if (!concernsRosters(event)) return undefined;
    const { instance, previous, atMs } = event;
    const { registration } = instance;
    if (isNodeInstance(registration)) return void this.#boot(bootedHostsOf(event), atMs);
    const [hasServed, serves] = [isServing(previous), !isRemoval(event) && isServing(instance)];
    this.#sites.get(registration.name)?.take(event);
    if (previous && environmentOf(previous) !== environmentOf(instance)) {
      // The minimum moves with its instance.
      const seen = {
        ...sightingOf({ ...fieldsOf(event), type: 'deregistered', instance: previous, reason: undefined }),
        minUp: undefined,
      };
      this.#tell(this.#rosterOf(previous), { type: 'absence', atMs, seen, hasServed });
      return this.take({ ...fieldsOf(event), previous: null });
    }
    const roster = this.#rosterOf(instance);
    if (isEviction(event)) return this.#tell(roster, { type: 'eviction', atMs, seen: sightingOf(event) });
    if (!serves) return this.#tell(roster, { type: 'absence', atMs, seen: sightingOf(event), hasServed });
    if (previous && hasServed) return this.#renew(roster, event, previous);
    const site = roster.isAtRest ? undefined : siteOf(registration);
    return this.#tell(roster, {
      type: 'arrival',
      atMs,
      id: registration.id,
      version: registration.version,
      site,
      registeredAtMs: instance.registeredAtMs,
    });
  }

  #renew(roster: Roster, event: RegistryEvent, previous: Instance): undefined {
    const { version, permanent, source } = event.instance.registration;
    if (version !== previous.registration.version)
      return void this.#tell(roster, { type: 'renewal', atMs: event.atMs, version, ended: undefined });
    // Only a new process has a reason to register the same version again, unless the registry has just restarted.
    if (event.instance.leaseId === previous.leaseId || permanent || source || previous.presumed) return;
    const ended = sightingOf({ ...fieldsOf(event), type: 'deregistered', instance: previous });
    this.#tell(roster, { type: 'renewal', atMs: event.atMs, version, ended });
  }

  #boot(hosts: readonly string[], atMs: number): void {
    if (hosts.length === 0) return;
    for (const roster of this.#ageing) if (roster.unclaimed.size > 0) this.#tell(roster, { type: 'boot', atMs, hosts });
  }

  /** Sets the usual number of a service in an environment. The number 0 retires the service. */
  expect(
    service: string,
    environment: Environment,
    count: number,
    now: Pick<RegistryEvent, 'atMs' | 'revision'>,
  ): void {
    this.#tell(this.#roster(service, environment), { type: 'expect', count, atMs: now.atMs, revision: now.revision });
  }

  /** Call this before the events of each new time. The rosters age at most once in each second. */
  pass(nowMs: number): void {
    const second = Math.floor(nowMs / 1_000);
    if (second === this.#second) return;
    const hasGoneBack = second < this.#second;
    this.#second = second;
    for (const roster of hasGoneBack ? this.#all() : this.#ageing)
      if (hasGoneBack || nowMs >= roster.dueMs) this.#tell(roster, { type: 'time', atMs: nowMs });
    if (this.#remembered > maxRemembered) this.#forgetOldest();
  }

  /** Begins the rosters of a service whose past is unknown, from its listed instances. */
  *seeding(service: string, nowMs: number): Sliced<void> {
    for (const instance of this.#listedOf(service)) {
      if (slice.isOver()) yield;
      if (standsForNodes(service) && isNodeInstance(wholeOf(instance.registration))) continue;
      const roster = this.#rosterOf(instance);
      if (!isServing(instance))
        this.#tell(roster, {
          type: 'listed',
          atMs: nowMs,
          seen: sightingOfListed({ ...instance, registration: wholeOf(instance.registration) }, nowMs),
        });
      else if (roster.serving++ === 0 || instance.registeredAtMs < roster.servingSinceMs)
        roster.servingSinceMs = instance.registeredAtMs;
    }
  }

  stored(): StoredRoster[] {
    return this.#all().flatMap(linesOf);
  }

  /** Replaces the rosters of the services that the lines name. */
  *restoring(lines: readonly StoredRoster[], nowMs: number): Sliced<void> {
    this.#second = Math.floor(nowMs / 1_000);
    let roster: Roster | undefined;
    for (const [at, line] of lines.entries()) {
      if (slice.isOver(1 + (line.vacancies?.length ?? 0))) yield;
      if (line.service !== lines[at - 1]?.service) for (const old of this.of(line.service)) this.#remove(old);
      roster = withLine(roster, line);
      if (line.service === lines[at + 1]?.service && line.environment === lines[at + 1]?.environment) continue;
      sortUnclaimed(roster);
      this.#add(roster);
      roster = undefined;
    }
  }

  #all(): Roster[] {
    return [...this.#byService.values()].flat();
  }

  #rosterOf(instance: Outline): Roster {
    return this.#roster(instance.registration.name, environmentOf(instance));
  }

  #roster(service: string, environment: Environment): Roster {
    for (const roster of this.of(service)) if (roster.environment === environment) return roster;
    return this.#add(new Roster(service, environment));
  }

  #add(roster: Roster): Roster {
    this.#byService.set(roster.service, this.of(roster.service).concat(roster));
    this.#ageing.add(roster);
    this.#remembered += rememberedBy(roster);
    return roster;
  }

  #remove(roster: Roster): void {
    const others = this.of(roster.service).filter((each) => each !== roster);
    if (others.length > 0) this.#byService.set(roster.service, others);
    else this.#byService.delete(roster.service);
    this.#ageing.delete(roster);
    this.#remembered -= rememberedBy(roster);
  }

  #tell(roster: Roster, input: Input): Vacancy | undefined {
    this.#remembered -= rememberedBy(roster);
    const closed = next(roster, input, this.#hasTwin);
    this.#changed(roster);
    return closed;
  }

  #changed(roster: Roster): void {
    this.#remembered += rememberedBy(roster);
    if (roster.dueMs === Number.POSITIVE_INFINITY) this.#ageing.delete(roster);
    else this.#ageing.add(roster);
    if (!roster.isAtRest) return;
    // The index of sites survives the short rests between the steps of a rollout.
    if (roster.dueMs > 0 || roster.serving === 0) this.#sites.delete(roster.service);
    if (roster.serving === 0) this.#remove(roster);
  }

  readonly #hasTwin: HasTwin = ({ service }, occupant) => {
    if (occupant.site === undefined) return false;
    const sites = this.#sites.get(service) ?? new ServingSites(this.#listedOf(service));
    this.#sites.set(service, sites);
    return sites.hasOtherThan(occupant);
  };

  /** In the first round, each roster keeps what its alarm rests on. So counts become too low before any alarm ends. */
  #forgetOldest(): void {
    const latestMsOf = (roster: Roster): number => (roster.last ?? roster.vacancies.newest()?.of)?.atMs ?? 0;
    const rosters = this.#all()
      .filter(rememberedBy)
      .map((roster) => ({ roster, latestMs: latestMsOf(roster) }));
    rosters.sort((one, other) => one.latestMs - other.latestMs);
    for (const keepsAlarm of [true, false]) {
      for (const { roster } of rosters) {
        if (this.#remembered <= maxRemembered * 0.8) return;
        if (!this.of(roster.service).includes(roster)) continue;
        this.#remembered -= rememberedBy(roster);
        forgetDeparted(roster, keepsAlarm);
        this.#changed(roster);
      }
    }
  }
}

/** A restart of the registry gives every instance two events that change no roster. */
export function concernsRosters({ type, instance, previous }: EventOutline): boolean {
  if (type !== 'status' || !previous) return true;
  return !isTakenAsUp(previous) || !isTakenAsUp(instance) || previous.maintenance !== instance.maintenance;
}

/** A spread would miss the fields of an event that are getters. */
function fieldsOf({ type, revision, atMs, instance, previous, reason }: RegistryEvent): RegistryEvent {
  return { type, revision, atMs, instance, previous, reason };
}

const isAtRest = (roster: Roster): boolean => roster.isAtRest;

/** Returns whether a service ran only briefly, and all its instances have stopped as planned. */
function isFinishedJob({ serving, isLongRunning, last, starters, notes, relapses, vacancies }: Roster): boolean {
  if (serving + starters.size + notes.size > 0 || isLongRunning || relapses.some(isFlapping)) return false;
  if (last?.fate !== 'stopped' || last.minUp) return false;
  return vacancies.all().every(({ kind, of }) => kind === 'planned' && of.fate === 'stopped');
}

function environmentOf({ registration }: Outline): Environment {
  return registration.metadata.environment ?? assumedEnvironment;
}

/** A series takes about half the memory of a sighting. */
function rememberedBy({ departed, notes, relapses, last }: Roster): number {
  return departed + notes.size + relapses.length / 2 + Number(last !== undefined);
}

function forgetDeparted(roster: Roster, keepsAlarm: boolean): void {
  const departed = roster.vacancies.all().filter(({ of }) => isGone(of));
  const kept = departed.findLast(({ kind }) => kind === 'failure') ?? (roster.isLongRunning && departed.at(-1));
  for (const vacancy of departed) if (!keepsAlarm || vacancy !== kept) roster.close(vacancy);
  for (const { of } of roster.notes.all()) roster.notes.delete(of.id);
  roster.relapses = keepsAlarm ? roster.relapses.filter(isFlapping) : [];
  if (!keepsAlarm) roster.last = undefined;
}
