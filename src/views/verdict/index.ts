/*
 * Gives the verdict on a service in an environment. `tally.ts` counts its instances here and in the peer regions,
 * `service-past.ts` finds those that were lost, `rollouts.ts` excuses those that start or stop, and `needs.ts` finds who
 * needs the service. `states.ts` turns this evidence into a state.
 */

import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import type { Refusals } from '../../model/causes/refused-heartbeats.ts';
import { environmentOf } from '../../model/drains/guard.ts';
import type { RegistryEvent } from '../../model/machine.ts';
import { assumedEnvironment, type Environment } from '../../model/records.ts';
import { type EnvironmentVerdict, type Failure, type Verdict, verdictIn, verdictStates } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { ReadonlyCopies } from '../../registry/sources/copies.ts';
import { findingLostDependents, type LostDependents } from '../lost-dependents.ts';
import { failedNodeOf } from '../nodes.ts';
import { findingFailuresOf, type RecentFailures, unhealthySince } from '../service-past.ts';
import { failingCheckOf, isCrash } from '../why/losses.ts';
import { type FailingServices, findingFailures } from './failing-services.ts';
import { type Environments, findingNeeds, isOutsideProduction, keyOfNeeds, productionFirst } from './needs.ts';
import { findingStarting } from './rollouts.ts';
import { type Abroad, stateOf } from './states.ts';
import { emptyTally, type Tallies, tallying } from './tally.ts';

/** What a member knows beside its catalog and its history. */
export interface Surroundings {
  readonly copies?: Pick<ReadonlyCopies, 'all'> | undefined;
  readonly refusals?: Refusals | undefined;
  readonly removed?: Pick<RegistryState, 'drainedTombstones'> | undefined;
}

/** Everything that a verdict rests on. */
export interface Records extends Surroundings {
  readonly catalog: ReadonlyCatalog;
  readonly history: LocalEvents;
  /** The leader's wall clock at the last applied entry. */
  readonly nowMs: number;
}

const noFailures: RecentFailures = { expired: [], flapping: new Set(), flappingIn: new Set() };
const noTallies: Tallies = new Map();
const noIds: ReadonlySet<string> = new Set();
const worstFirst = Object.keys(verdictStates);

/** Gives the verdict on one service. Without an environment, the verdict covers all environments of the service. */
export function* findingVerdict(records: Records, service: string, environment?: string): Sliced<Verdict> {
  return verdictIn(yield* (yield* Verdicts.preparing(records)).judging(service), environment);
}

/** Returns the given descriptions of services, each with its verdict. */
export function* addingVerdicts<T extends { readonly name: string }>(
  records: Records,
  services: readonly T[],
  environment?: string,
): Sliced<readonly (T & { readonly verdict: Verdict })[]> {
  const verdicts = yield* Verdicts.preparing(records);
  const judged: (T & { readonly verdict: Verdict })[] = [];
  for (const service of services) {
    judged.push({ ...service, verdict: verdictIn(yield* verdicts.judging(service.name), environment) });
    if (slice.isOver()) yield;
  }
  return judged;
}

/** Gives the verdicts on many services of one state, and shares the work that they have in common. */
export class Verdicts {
  /** The services of which an instance may have failed recently. */
  readonly failing: FailingServices;
  readonly #records: Records;
  #lost: LostDependents | undefined;
  /** The verdicts on services of which only the needs are known. A few registrations can name thousands of them. */
  readonly #byNeeds = new Map<string, Verdict>();

  static *preparing(records: Records): Sliced<Verdicts> {
    return new Verdicts(records, yield* findingFailures(records.history, records.nowMs));
  }

  private constructor(records: Records, failing: FailingServices) {
    this.#records = records;
    this.failing = failing;
  }

  *findingLostDependents(): Sliced<LostDependents> {
    const { catalog, history, nowMs } = this.#records;
    this.#lost ??= yield* findingLostDependents(catalog, this.failing, history, nowMs);
    return this.#lost;
  }

  *findingFailuresOf(service: string): Sliced<RecentFailures> {
    const { catalog, history, nowMs } = this.#records;
    if (!this.failing.has(service)) return noFailures;
    return yield* findingFailuresOf(service, catalog.service(service), history, nowMs);
  }

  /**
   * @param known the result of `findingFailuresOf`, if the caller has it already
   * @param failedIds receives the ids of the instances that the verdict counts as failed
   */
  *judging(service: string, known?: RecentFailures, failedIds?: Set<string>): Sliced<Verdict> {
    const key = this.#isOnlyNeeded(service) ? keyOfNeeds(this.#records.catalog, service) : null;
    if (key === null) return yield* this.#judging(service, known, failedIds);
    const verdict = this.#byNeeds.get(key) ?? (yield* this.#judging(service, known));
    // The service may have registered between two slices.
    if (this.#isOnlyNeeded(service)) this.#byNeeds.set(key, verdict);
    return verdict;
  }

  #isOnlyNeeded(service: string): boolean {
    const { catalog, copies } = this.#records;
    if (catalog.has(service) || this.failing.has(service) || !this.#lost || this.#lost.has(service)) return false;
    for (const [, copied] of copies?.all() ?? []) if (copied.has(service)) return false;
    return true;
  }

  *#judging(service: string, known?: RecentFailures, failedIds?: Set<string>): Sliced<Verdict> {
    const { catalog, history, nowMs } = this.#records;
    const failures = known ?? (yield* this.findingFailuresOf(service));
    const listed = catalog.service(service);
    const tallies = listed ? yield* tallying(listed) : noTallies;
    const needs = yield* this.#findingNeeds(service, listed, tallies);
    const starting = listed?.counts.unhealthy ? yield* findingStarting(listed, history, nowMs) : noIds;
    const present: Environments = new Set(failures.flappingIn);
    for (const [environment, { isNamed }] of tallies) present.add(isNamed ? environment : undefined);
    for (const { instance } of failures.expired) present.add(instance.registration.metadata.environment);
    // Instances without an environment serve every dependent, so no environment lacks the service beside them.
    const isForAll = present.has(undefined);
    if (!isForAll)
      for (const environment of needs) if (!listed || environment === 'production') present.add(environment);
    if (present.size === 0) yield* this.#addingPeerEnvironments(service, present);
    const isNamed = present.size > Number(present.has(undefined));
    const verdicts: EnvironmentVerdict[] = [];
    for (const environment of productionFirst) {
      const covers = (each: Environment | undefined) => (each ?? assumedEnvironment) === environment;
      if (![...present].some(covers)) continue;
      const tally = tallies.get(environment) ?? emptyTally();
      const lost = failures.expired.filter(({ instance }) => environmentOf(instance) === environment);
      const unhealthy = tally.unhealthy.filter((id) => !starting.has(id));
      const failed = [...unhealthy, ...lost.map(({ instance }) => instance.registration.id)];
      for (const id of failed) failedIds?.add(id);
      const { state, region } = stateOf({
        tally,
        failed,
        flapping: [...failures.flappingIn].some(covers) ? failures.flapping : noIds,
        abroad: tally.serving > 0 ? undefined : yield* this.#lookingAbroad(service, environment),
        isNeeded: isNamed ? [...needs].some(covers) : needs.size > 0,
      });
      const failure = this.#failureOf(listed, unhealthy, lost);
      verdicts.push({
        state,
        needs_attention: verdictStates[state].needsAttention,
        ...(isNamed && { environment }),
        serving: tally.serving,
        failed: failed.length,
        ...(tally.minUp > 0 && { min_up: tally.minUp }),
        ...(failure && { failure }),
        ...(region !== undefined && { region }),
        ...(tally.unserved && { unserved: tally.unserved }),
      });
      if (slice.isOver(1 + failed.length)) yield;
    }
    const [first, ...others] = verdicts.sort((one, other) => rankOf(one) - rankOf(other));
    if (!first) return { state: 'stopped', needs_attention: false, serving: 0, failed: 0 };
    return others.length > 0 ? { ...first, others } : first;
  }

  /** Returns the environments that need the service. It skips the search if the answer cannot change a verdict. */
  *#findingNeeds(service: string, listed: ListedService | undefined, tallies: Tallies): Sliced<Environments> {
    const { catalog, history } = this.#records;
    const isEnding = [...tallies.values()].some(({ serving, terminating }) => serving === 0 && terminating > 0);
    if (listed && !isEnding && !isOutsideProduction(listed)) return new Set();
    const needs = yield* findingNeeds(catalog, service);
    for (const dependent of listed ? [] : ((yield* this.findingLostDependents()).get(service) ?? [])) {
      const [last] = history.ofService(dependent);
      if (last) needs.add(last.instance.registration.metadata.environment);
      if (slice.isOver()) yield;
    }
    return needs;
  }

  *#addingPeerEnvironments(service: string, present: Environments): Sliced<void> {
    for (const [, catalog] of this.#records.copies?.all() ?? []) {
      const copied = catalog.service(service);
      for (const [environment, { isNamed, serving }] of copied ? yield* tallying(copied) : noTallies) {
        if (serving > 0) present.add(isNamed ? environment : undefined);
      }
    }
  }

  *#lookingAbroad(service: string, environment: Environment): Sliced<Abroad | undefined> {
    const found: (Abroad & { readonly distance: number })[] = [];
    for (const [region, catalog] of this.#records.copies?.all() ?? []) {
      const copied = catalog.service(service);
      if (!copied) continue;
      const [first] = copied.entries();
      const tallies = yield* tallying(copied);
      const forAll = tallies.get('production')?.isNamed ? undefined : tallies.get('production');
      const tally = tallies.get(environment) ?? forAll;
      if (!tally) continue;
      const state = tally.serving + tally.draining > 0 ? 'up' : tally.unknown > 0 ? 'unknown' : 'down';
      found.push({ state, region, distance: first?.instance.registration.distance ?? 0 });
    }
    const order = ['up', 'unknown', 'down'];
    return found.sort(
      (one, other) =>
        order.indexOf(one.state) - order.indexOf(other.state) ||
        one.distance - other.distance ||
        (one.region < other.region ? -1 : 1),
    )[0];
  }

  /** Chooses the unhealthy instance with the lowest id, so that all members agree, or else the latest loss. */
  #failureOf(
    listed: ListedService | undefined,
    unhealthy: readonly string[],
    [loss]: readonly RegistryEvent[],
  ): Failure | undefined {
    const lowest = unhealthy.reduce<string | null>((least, id) => (least === null || id < least ? id : least), null);
    const instance = lowest === null ? loss?.instance : listed?.find(lowest)?.instance;
    if (!instance) return undefined;
    const { id, source } = instance.registration;
    if (lowest === null && loss?.type === 'deregistered')
      return isCrash(loss) ? { kind: 'crash', instance: id, reason: loss.reason } : { kind: 'restart', instance: id };
    if (source !== undefined) return { kind: 'source', instance: id };
    const node = failedNodeOf(instance);
    const failed = { instance: id, ...(node !== undefined && { node }) };
    if (failingCheckOf(instance)) return { kind: 'check', ...failed };
    const refused_from = this.#records.refusals?.of(instance, unhealthySince(instance))?.address;
    return { kind: 'heartbeats', ...(refused_from === undefined ? failed : { instance: id, refused_from }) };
  }
}

/** Production comes first if it needs attention, and then the worst state. */
function rankOf({ state, needs_attention, environment }: EnvironmentVerdict): number {
  return needs_attention && environment === 'production' ? -1 : worstFirst.indexOf(state);
}
