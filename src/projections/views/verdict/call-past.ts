/** Finds since when calls have been failing, across the restarts and the releases of the called instances. */

import { atMost } from '../../../shared/base/lazy-list.ts';
import { type Sliced, slice } from '../../../shared/base/slices.ts';
import {
  currentMs,
  type FailingPeriod,
  hasGrown,
  type PeriodKind,
  type StoredCallReport,
} from '../../../shared/model/causes/call-reports.ts';
import { graceMs } from '../../../shared/model/grace.ts';
import { isServing } from '../../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../../shared/replicated/drains/addresses.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { eventHeaderOf } from '../../../state/registry/catalog/packed-events.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import { isRemoval } from '../../roster/observations.ts';
import type { Records } from './index.ts';

const maxEvents = 300;

export type CallRecords = Pick<Records, 'catalog' | 'history' | 'calls'>;

/** An instance begins or ends to serve. */
interface Step {
  readonly begins: boolean;
  readonly atMs: number;
  readonly id: string;
  readonly leaseId: number;
  readonly site: string | undefined;
  /** True if the service had no other instance then. */
  readonly isAlone: boolean;
}

type Run = Pick<FailingPeriod, 'caller' | 'calledIn' | 'id' | 'lease_id' | 'sinceMs'>;

const isSameCaller = ({ caller: one }: Run, { caller: other }: Run): boolean =>
  one.name === other.name && one.environment === other.environment;

/** The past of the current call reports about one service. */
export class CallPast {
  readonly #records: CallRecords;
  readonly #service: string;
  readonly #current: readonly StoredCallReport[];
  readonly #periods: Partial<Record<PeriodKind, readonly FailingPeriod[]>> = {};
  #steps: readonly Step[] | undefined;
  #removed: Map<string, InstanceHeader> | undefined;

  constructor(records: CallRecords, service: string, current: readonly StoredCallReport[]) {
    this.#records = records;
    this.#service = service;
    this.#current = current;
  }

  /** Returns when the first call of the outage failed for one of the present callers. */
  *findingBeginning(): Sliced<number> {
    const atInstances = this.periods('instance');
    // A caller that restarts after its first report opens no period of an alarm, although all its calls have failed.
    const unbroken = this.periods('some').filter(
      ({ calls, failures, lease_id }) => failures === calls && this.#current.some((each) => each.lease_id === lease_id),
    );
    const all = [...atInstances, ...this.periods('service'), ...unbroken].sort((one, other) => other.atMs - one.atMs);
    let sinceMs = this.#current.reduce((first, each) => Math.min(first, each.sinceMs), Number.POSITIVE_INFINITY);
    for (const earlier of all) {
      if (slice.isOver()) yield;
      if (earlier.sinceMs >= sinceMs) continue;
      if (sinceMs - earlier.atMs > graceMs) break;
      if (sinceMs - earlier.atMs < currentMs || (yield* this.#resumesAt(sinceMs, earlier, atInstances)))
        sinceMs = earlier.sinceMs;
    }
    const following = [...this.#current, ...all].filter((each) => each.sinceMs >= sinceMs);
    return following.reduce((first, each) => Math.min(first, each.firstFailureMs), sinceMs);
  }

  /** Returns the beginnings of the failures before a time after which the callers have only paused, and have seen no call work. */
  listBeginningsBefore(sinceMs: number): number[] {
    const answeredMs = this.periods('answers').reduce((latest, { atMs }) => Math.max(latest, atMs), 0);
    return this.periods('service')
      .filter(({ atMs }) => answeredMs < atMs && atMs < sinceMs)
      .map(({ firstFailureMs }) => firstFailureMs);
  }

  /** Returns since when the site of an instance has failed each of its present callers at the present rate. */
  *findingSteadyMs(id: string): Sliced<number | undefined> {
    const periods = this.periods('steady');
    const own = this.#current.filter((each) => each.id === id);
    let steadyMs: number | undefined;
    for (const callReport of new Map(own.map((each) => [each.caller.name, each])).values()) {
      const ofCaller = periods.filter((each) => isSameCaller(each, callReport));
      const at = ofCaller.findLastIndex((each) => each.id === id && each.lease_id === callReport.lease_id);
      const latest = ofCaller[at];
      if (latest?.steadyMs === undefined) return undefined;
      let [first, sinceMs] = [latest, latest.steadyMs];
      for (const earlier of ofCaller.slice(0, at).reverse()) {
        if (slice.isOver()) yield;
        if (!(yield* this.#continues(earlier, first))) continue;
        if (hasGrown(earlier, latest)) break;
        [first, sinceMs] = [earlier, earlier.steadyMs ?? sinceMs];
      }
      steadyMs = Math.max(steadyMs ?? 0, sinceMs);
    }
    return steadyMs;
  }

  /** Returns the instances whose latest report continues a steady period, even if that report is below an alarm. */
  listContinuedIds(): string[] {
    if (this.#current.length === 0) return [];
    const ends = new Set(this.periods('steady').map(({ lease_id, atMs }) => `${lease_id} ${atMs}`));
    return this.#current.flatMap(({ id, lease_id, reportedMs }) => (ends.has(`${lease_id} ${reportedMs}`) ? id : []));
  }

  /** Returns the periods of the present callers, without those at an instance of another environment. */
  periods(kind: PeriodKind): readonly FailingPeriod[] {
    this.#periods[kind] ??= this.#read(kind);
    return this.#periods[kind];
  }

  /** Returns the environment of a called instance, '' if it has none, or `undefined` if that is not known any more. */
  findEnvironmentOf({ id, calledIn }: Pick<Run, 'id' | 'calledIn'>): string | undefined {
    if (calledIn !== undefined) return calledIn;
    const instance = this.#records.catalog.headerOf(this.#service, id) ?? this.#departed().get(id);
    return instance && (instance.registration.metadata.environment ?? '');
  }

  #read(kind: PeriodKind): readonly FailingPeriod[] {
    const environmentOf = (run: Run): string | undefined => this.findEnvironmentOf(run);
    const keyOf = ({ caller }: Run) => `${caller.name}/${caller.environment}`;
    const [callers, environments] = [new Set(this.#current.map(keyOf)), new Set(this.#current.map(environmentOf))];
    return (this.#records.calls?.callReports.periodsOf(this.#service, kind) ?? []).filter(
      (each) =>
        callers.has(keyOf(each)) && (environmentOf(each) === undefined || environments.has(environmentOf(each))),
    );
  }

  /** Returns the instances that have recently left, by their ids. The first report about one of them can arrive after that. */
  #departed(): ReadonlyMap<string, InstanceHeader> {
    if (this.#removed) return this.#removed;
    const removals = [...atMost(this.#records.history.ofService(this.#service), maxEvents)].filter(isRemoval);
    const instances = removals.reverse().map((event) => eventHeaderOf(event).instance);
    this.#removed = new Map(instances.map((each) => [each.registration.id, each]));
    return this.#removed;
  }

  /** Returns whether failures that began at a time continue an earlier period, whose site did not serve in between. */
  *#resumesAt(sinceMs: number, earlier: FailingPeriod, all: readonly FailingPeriod[]): Sliced<boolean> {
    for (const later of all.filter((each) => Math.abs(each.sinceMs - sinceMs) < currentMs))
      if (yield* this.#continues(earlier, later)) return true;
    return false;
  }

  /** Returns whether two periods are at one site, and that site has not served without failures between them. */
  *#continues(earlier: FailingPeriod, later: Run): Sliced<boolean> {
    const gapMs = later.sinceMs - earlier.atMs;
    if (gapMs < currentMs && earlier.id === later.id) return true;
    if (gapMs > graceMs) return false;
    this.#steps ??= yield* readingSteps(this.#records.history, this.#service);
    const left = this.#steps.findLastIndex(
      ({ begins, leaseId, atMs }) =>
        !begins && leaseId === earlier.lease_id && Math.abs(atMs - earlier.atMs) < currentMs,
    );
    const end = this.#steps[left];
    const isSuccessor = ({ begins, id, site, isAlone }: Step) =>
      begins && (isAlone || id === end?.id || (site !== undefined && site === end?.site));
    const next = end && this.#steps.slice(left).find(isSuccessor);
    return next?.leaseId === later.lease_id && later.sinceMs - next.atMs < currentMs;
  }
}

/** Returns the latest steps of a service, oldest first. */
function* readingSteps(history: LocalEvents, service: string): Sliced<Step[]> {
  const steps: Step[] = [];
  for (const event of atMost(history.ofService(service), maxEvents)) {
    if (slice.isOver()) yield;
    const { instance, previous, atMs, serviceSize } = eventHeaderOf(event);
    const add = (begins: boolean, each: InstanceHeader) => {
      const { leaseId, registration } = each;
      steps.push({ begins, atMs, id: registration.id, leaseId, site: siteOfHeader(each), isAlone: serviceSize === 1 });
    };
    const [served, serves] = [previous && isServing(previous), !isRemoval(event) && isServing(instance)];
    const isNew = previous?.leaseId !== instance.leaseId;
    if (serves && (isNew || !served)) add(true, instance);
    if (previous && served && (isNew || !serves)) add(false, previous);
  }
  return steps.reverse();
}
