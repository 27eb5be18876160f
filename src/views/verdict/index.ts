/*
 * Gives the verdict on a service in an environment. `tally.ts` counts its instances here and in the peer regions,
 * `service-past.ts` finds those that were lost, `capacity.ts` compares them with those before, and `needs.ts` finds who
 * needs the service. `states.ts` turns this evidence into a state.
 */

import { type Sliced, slice } from '../../base/slices.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import type { ClusterEvent } from '../../model/causes/cluster-events.ts';
import type { Refusals } from '../../model/causes/refused-heartbeats.ts';
import { drainedInstanceOf } from '../../model/drains/drained-instance.ts';
import type { Instance, RegistryEvent } from '../../model/machine.ts';
import { assumedEnvironment, type Environment } from '../../model/records.ts';
import { reachedAmong } from '../../model/selector/reach.ts';
import { type EnvironmentVerdict, type Verdict, verdictIn, verdictStates } from '../../model/verdict.ts';
import type { ReadonlyCatalog } from '../../registry/catalog/catalog.ts';
import type { ListedService } from '../../registry/catalog/listed-service.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { ReadonlyCopies } from '../../registry/sources/copies.ts';
import { findingLostDependents, type LostDependents } from '../lost-dependents.ts';
import { findingFailuresOf, noFailures, type RecentFailures } from '../service-past.ts';
import { findingLongVacancy } from '../unserved.ts';
import { measuring, type Past } from './capacity.ts';
import { type FailingServices, findingFailures } from './failing-services.ts';
import { failureOf } from './failure.ts';
import { type Environments, findingNeeds, isOutsideProduction, keyOfNeeds } from './needs.ts';
import { findingRestarting, isRebooting } from './rollouts.ts';
import { type Scope, scopesOf, sharedBy } from './scopes.ts';
import { type Abroad, stateOf } from './states.ts';
import { emptyTally, hasUnready, type Tallies, tallying } from './tally.ts';

/** What a member knows beside its catalog and its history. */
export interface VerdictContext {
  readonly copies?: Pick<ReadonlyCopies, 'all'> | undefined;
  readonly refusals?: Refusals | undefined;
  readonly clusterEvents?: readonly ClusterEvent[] | undefined;
  readonly removed?: Pick<RegistryState, 'drainedTombstones'> | undefined;
}

/** Everything that a verdict rests on. */
export interface Records extends VerdictContext {
  readonly catalog: ReadonlyCatalog;
  readonly history: LocalEvents;
  /** The leader's wall clock at the last applied entry. */
  readonly nowMs: number;
}

/** The evidence that the environments of a service share. */
interface Subject {
  readonly service: string;
  readonly listed: ListedService | undefined;
  readonly tallies: Tallies;
  readonly needs: Environments;
  readonly past: Past;
}

const noTallies: Tallies = new Map();
const noIds: ReadonlySet<string> = new Set();
const noRestarts: ReadonlyMap<string, RegistryEvent> = new Map();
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
    const listed = catalog.service(service);
    if (!this.failing.has(service) && !(listed && (yield* hasUnready(listed)))) return noFailures;
    return yield* findingFailuresOf(service, listed, history, nowMs);
  }

  /**
   * @param known the result of `findingFailuresOf`, if the caller has it already
   * @param failedIds receives the ids of the instances that the verdict counts as failed, or that fail it by not being ready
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
    const restarting = listed?.draining ? yield* findingRestarting(listed, history) : noRestarts;
    const past: Past = {
      failures,
      restarting,
      nowMs,
      events: () => history.ofService(service),
      isRebooting: (id) => {
        const entry = listed?.find(id);
        return !!entry && isRebooting(entry.instance);
      },
    };
    const present: Environments = new Set([...failures.flappingIn, ...tallies.keys()]);
    for (const { instance } of failures.expired) present.add(instance.registration.metadata.environment);
    // Every dependent reaches the instances without an environment, so no environment lacks the service beside them.
    if (!present.has(undefined))
      for (const environment of needs) if (!listed || environment === 'production') present.add(environment);
    if (present.size === 0) yield* this.#addingPeerEnvironments(service, present);
    const verdicts: EnvironmentVerdict[] = [];
    for (const scope of scopesOf(present, tallies)) {
      verdicts.push(yield* this.#judgingIn(scope, { service, listed, tallies, needs, past }, failedIds));
    }
    const [first, ...others] = verdicts.sort((one, other) => rankOf(one) - rankOf(other));
    if (!first) return { state: 'stopped', needs_attention: false, serving: 0, failed: 0 };
    return others.length > 0 ? { ...first, others } : first;
  }

  *#judgingIn({ key, covers, fields }: Scope, subject: Subject, failedIds?: Set<string>): Sliced<EnvironmentVerdict> {
    const { service, listed, tallies, needs, past } = subject;
    const { failures, nowMs } = past;
    const tally = tallies.get(key) ?? emptyTally();
    const { serving } = tally;
    const capacity = yield* measuring(
      tally,
      ({ registration }: Instance) => covers(registration.metadata.environment),
      past,
    );
    const { unhealthy, removed, starting, version, before } = capacity;
    const { minUp, counting, hasLeader } = sharedBy(tallies, key);
    const awaitsLeader = !hasLeader && Number.isFinite(tally.candidateSinceMs);
    const unserved =
      tally.unserved ??
      (awaitsLeader ? yield* findingLongVacancy(key, tally.candidateSinceMs, past.events(), nowMs) : null);
    const drained = tally.drained?.items.map((each) => drainedInstanceOf(each, nowMs));
    const { state, region } = stateOf({
      tally,
      capacity,
      isUnserved: unserved !== null,
      isBelowMinimum: counting < minUp,
      hasOverdueRestart: drained?.some(({ overdue }) => overdue) ?? false,
      fallsBack: !tallies.has(key) && !!tallies.get(undefined)?.serving,
      flapping: [...failures.flappingIn].some(covers) ? failures.flapping : noIds,
      abroad: serving > 0 ? undefined : yield* this.#lookingAbroad(service, key ?? assumedEnvironment),
      isNeeded: fields.environment ? [...needs].some(covers) : needs.size > 0,
    });
    const failed = unhealthy.length + removed.length;
    const isStalled = failed === 0 && (state === 'degraded' || state === 'down');
    const blamed = isStalled ? starting.filter((id) => !tally.unchecked.has(id) && !past.isRebooting(id)) : unhealthy;
    const failure = failureOf(listed, blamed, removed, this.#records.refusals);
    if (failedIds) {
      for (const id of isStalled && serving > 0 ? starting : unhealthy) failedIds.add(id);
      for (const { instance } of removed) failedIds.add(instance.registration.id);
    }
    if (slice.isOver(1 + failed)) yield;
    return {
      state,
      needs_attention: verdictStates[state].needsAttention,
      ...fields,
      serving,
      failed,
      ...(minUp > 0 && { min_up: minUp, ...(counting !== serving && { counting }) }),
      ...(starting.length > 0 && { starting: starting.length }),
      ...(version && { starting_version: version }),
      ...(before > serving && { served_before: before }),
      ...(drained && { drained }),
      ...(failure && { failure }),
      ...(region !== undefined && { region }),
      ...(unserved && { unserved }),
    };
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
      for (const [environment, { serving }] of copied ? yield* tallying(copied) : noTallies) {
        if (serving > 0) present.add(environment);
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
      const tally = reachedAmong([...tallies], environment, ([each]) => each)[0]?.[1];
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
}

/** Production comes first if it needs attention, and then the worst state. */
function rankOf({ state, needs_attention, environment }: EnvironmentVerdict): number {
  return needs_attention && environment === 'production' ? -1 : worstFirst.indexOf(state);
}
