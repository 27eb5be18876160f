/*
 * Gives the verdict on a service in an environment. `tally.ts` counts its instances here and in the peer regions,
 * `shortage.ts` reads from its roster which of them lack, and `needs.ts` finds who needs the service.
 * `calls.ts` weighs the reports of callers. `states.ts` turns this evidence into a state.
 */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import type { Refusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import { drainedInstanceOf } from '../../../shared/model/drains/drained-instance.ts';
import { hiddenIn, isWithin, type Placed, reachOf } from '../../../shared/model/selector/reach.ts';
import type { ServiceSummary } from '../../../shared/model/service.ts';
import { type EnvironmentVerdict, type Verdict, verdictStates } from '../../../shared/model/verdict.ts';
import type { ClusterEvent } from '../../../shared/replicated/causes/cluster-events.ts';
import { isDevelopment, isPreview } from '../../../shared/replicated/environment-names.ts';
import { statedVersion } from '../../../shared/replicated/nodes/instance-names.ts';
import type { CatalogSummary } from '../../../shared/replicated/queries/catalog-queries.ts';
import { assumedEnvironment, type Environment } from '../../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import type { ReadonlyCopies } from '../../../state/registry/sources/copies.ts';
import type { LocalEvents } from '../../history/local-events.ts';
import { findingDependentsAmong } from '../dependents.ts';
import { claimsFor, keepsClaim, placeOf, type ReachFacts, reachFor } from '../reach.ts';
import { removalOf } from '../service-past.ts';
import { covering, selectVerdict } from '../subject.ts';
import { findingLongVacancy } from '../unserved.ts';
import { describingCalls } from './call-texts.ts';
import { type CallEvidence, type CallFinding, type CallFindings, weighingCalls } from './calls.ts';
import { findEarlierRows, summaryWithout } from './counted-once.ts';
import { failureOf, listRecentFailures, shownFailure } from './failure.ts';
import type { LostDependents } from './needs.ts';
import {
  beyondPreviews,
  type Environments,
  findingLostDependents,
  findingNeeds,
  isOutsideProduction,
  keyOfNeeds,
  mattersFor,
} from './needs.ts';
import { onePerProcess } from './process-counts.ts';
import { type Scope, scopesOf } from './scopes.ts';
import { findingShortage, grouping, type Shortage } from './shortage.ts';
import { type Abroad, type Evidence, settled, stateOf } from './states.ts';
import { findEarlierIds } from './surplus-ids.ts';
import {
  areOnlyPresumed,
  copiesOf,
  emptyTally,
  reachedTallies,
  sharedWith,
  type Tallies,
  type Tally,
  tallying,
} from './tally.ts';

/** What a member knows beside its catalog and its history. */
export interface VerdictContext extends Pick<ReachFacts, 'rosters' | 'sharing'> {
  /** The environment that the report is about. Without it, the report covers all outside the previews. */
  readonly environment?: Environment | undefined;
  readonly copies?: Pick<ReadonlyCopies, 'all'> | undefined;
  readonly refusals?: Refusals | undefined;
  readonly calls?: CallEvidence | undefined;
  readonly clusterEvents?: readonly ClusterEvent[] | undefined;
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
  readonly present: Environments;
  readonly findings: readonly CallFinding[] | undefined;
}

const worstFirst = Object.keys(verdictStates);

/** Returns the given summaries of services, each with its verdict. An environment limits their dependents too. */
export function* addingVerdicts(
  records: Records,
  services: readonly CatalogSummary[],
  environment?: string,
): Sliced<readonly ServiceSummary[]> {
  const verdicts = new Verdicts(records);
  const judged: ServiceSummary[] = [];
  const own = environment as Environment | undefined;
  const covers = own ? covering(own) : () => true;
  for (const ofIds of services) {
    const service = summaryWithout(ofIds, findEarlierRows(records.catalog.service(ofIds.name), covers));
    const whole = yield* verdicts.judging(service.name);
    if (own) {
      const { length } = yield* findingDependentsAmong(records.catalog, service.name, covers);
      judged.push(Object.assign({}, service, { dependents: length, verdict: selectVerdict(whole, own) }));
    } else judged.push(Object.assign({}, service, { verdict: whole }));
    if (slice.isOver()) yield;
  }
  return judged;
}

/** Gives the verdicts on many services of one state, and shares the work that they have in common. */
export class Verdicts {
  readonly #records: Records;
  #lost: LostDependents | undefined;
  #calls: CallFindings | undefined;
  /** The verdicts on services of which only the needs are known. A few registrations can name thousands of them. */
  readonly #byNeeds = new Map<string, Verdict>();
  readonly #judged = new Map<string, Verdict>();

  constructor(records: Records) {
    this.#records = records;
  }

  *findingLostDependents(): Sliced<LostDependents> {
    this.#lost ??= yield* findingLostDependents(this.#records);
    return this.#lost;
  }

  *findingCalls(): Sliced<CallFindings> {
    const { catalog, calls } = this.#records;
    this.#calls ??= calls ? yield* weighingCalls(catalog, calls) : new Map();
    return this.#calls;
  }

  *judging(service: string): Sliced<Verdict> {
    if (!this.#calls) yield* this.findingCalls();
    const key = this.#isOnlyNeeded(service) ? keyOfNeeds(this.#records.catalog, service) : null;
    if (key === null) return yield* this.#judging(service);
    const verdict = this.#byNeeds.get(key) ?? (yield* this.#judging(service));
    // The service may have registered between two slices.
    if (this.#isOnlyNeeded(service)) this.#byNeeds.set(key, verdict);
    return verdict;
  }

  /** Works like `judging`, but may return a verdict from an earlier slice. Many services have the same dependencies. */
  *judgingOnce(service: string): Sliced<Verdict> {
    const verdict = this.#judged.get(service) ?? (yield* this.judging(service));
    this.#judged.set(service, verdict);
    return verdict;
  }

  #isOnlyNeeded(service: string): boolean {
    const { catalog, copies, rosters } = this.#records;
    if (catalog.has(service) || rosters.of(service).length > 0 || !this.#lost || this.#lost.has(service)) return false;
    if (rosters.keptNames.of(service)) return false;
    for (const [, copied] of copies?.all() ?? []) if (copied.has(service)) return false;
    return !this.#calls?.has(service);
  }

  *#judging(service: string): Sliced<Verdict> {
    const { catalog, rosters } = this.#records;
    const listed = catalog.service(service);
    const tallies = yield* tallying(listed);
    const lasting = beyondPreviews(listed);
    const needs = yield* this.#findingNeeds(service, lasting, tallies);
    // The previews are added last, so that they change no verdict on another environment.
    const present = this.#findPresent(service, tallies, needs);
    if (present.size === 0) yield* this.#addingPeerEnvironments(service, present);
    const findings = placed(this.#calls?.get(service), present);
    for (const environment of tallies.keys()) present.add(environment);
    for (const { environment } of rosters.keptNames.of(service)?.values() ?? [])
      if (isPreview(environment)) present.add(environment);
    const verdicts: EnvironmentVerdict[] = [];
    for (const scope of scopesOf(present, tallies)) {
      verdicts.push(yield* this.#judgingIn(scope, { service, listed, tallies, needs, present, findings }));
    }
    const [first, ...others] = verdicts.sort((one, other) => rankOf(one) - rankOf(other));
    if (!first) return { state: 'stopped', needs_attention: false, serving: 0, failed: 0 };
    return others.length > 0 ? { ...first, others } : first;
  }

  /** Returns the environments outside the previews in which a service runs, has failed or is needed. */
  #findPresent(service: string, tallies: Tallies, needs: Environments): Environments {
    const { rosters, sharing } = this.#records;
    const present: Environments = new Set([...tallies.keys()].filter((each) => !isPreview(each)));
    // The members' default environment can be any environment, and they then share with all.
    const servesPlainCallers = hasRival(present) || (present.size > 0 && sharing === 'all');
    for (const roster of rosters.of(service)) {
      const latest = roster.serving > 0 ? undefined : (roster.last ?? roster.vacancies.newest()?.of);
      if (!latest) continue;
      // After a clean stop, the callers of an environment that reach shared instances get the verdict on those.
      const hasFailed = roster.vacancies.all().some(({ kind }) => kind === 'failure');
      if (hasFailed || this.#reached(service, roster.environment, tallies).length === 0)
        present.add(latest.environment);
    }
    const ofProduction = ([undefined, assumedEnvironment] as const).flatMap((environment): Placed | [] =>
      present.has(environment)
        ? { environment, sharedWith: this.#sharedWith(service, environment, tallies), claimsProduction: true }
        : [],
    );
    for (const environment of needs) {
      // An environment whose callers get production's instances shares the verdict on those.
      const reach = reachOf(environment ?? 'plain', ofProduction);
      const isCovered = ofProduction.some((placed) => isWithin(reach, placed));
      if (!isCovered && (environment || !servesPlainCallers)) present.add(environment);
    }
    // A kept name leaves the callers without an environment in production, so they need a verdict there.
    if (hasRival(present) && !present.has(undefined) && keepsClaim(this.#records, service, 'production'))
      present.add('production');
    return present;
  }

  *#judgingIn({ key, covers, fields }: Scope, subject: Subject): Sliced<EnvironmentVerdict> {
    const { service, listed, tallies, needs, findings } = subject;
    const { history, rosters, nowMs } = this.#records;
    const tally = tallies.get(key) ?? emptyTally();
    const serving = tally.serving - tally.repeats;
    const roster = rosters.of(service).find(({ environment }) => environment === (key ?? assumedEnvironment));
    const shortage = yield* findingShortage(roster, tally, covers, nowMs, listed);
    const { minUp: declared, counting, hasLeader } = tally;
    const isEmpty = !tallies.has(key);
    const minUp = isEmpty ? (roster?.last?.minUp ?? 0) : declared;
    const awaitsLeader = !hasLeader && Number.isFinite(tally.candidateSinceMs);
    const unserved =
      tally.unserved ??
      (awaitsLeader ? yield* findingLongVacancy(key, tally.candidateSinceMs, history.ofService(service), nowMs) : null);
    const drained = tally.drained?.items.map((each) => drainedInstanceOf(each, nowMs));
    const reported = findings?.filter(({ environment }) => covers(environment));
    const failing_calls = reported && (yield* describingCalls(this.#records, service, reported, tally.serving));
    const used = isEmpty ? this.#reached(service, key, tallies) : [tally];
    const evidence: Evidence = {
      tally,
      shortage,
      isUnserved: unserved !== null,
      isBelowMinimum: counting < minUp,
      hasOverdueRestart: drained?.some(({ overdue }) => overdue) ?? false,
      hasFailingCalls: failing_calls !== undefined,
      fallsBack: isEmpty && used.some((each) => each.serving > 0),
      isOnlyPresumed: areOnlyPresumed(used),
      isLostPreview: isEmpty && isPreview(key),
      abroad: serving > 0 ? undefined : yield* this.#lookingAbroad(service, key ?? assumedEnvironment),
      isNeeded: fields.environment ? [...needs].some(covers) : needs.size > 0,
    };
    const { state, region } = stateOf(evidence);
    const needsAttention = verdictStates[state].needsAttention && !isPreview(key);
    const canEnd =
      needsAttention &&
      roster?.serving === tally.serving &&
      !verdictStates[stateOf(settled(evidence)).state].needsAttention;
    const hasVanished =
      isEmpty && roster?.isLongRunning && shortage.vacancies.some(({ kind, of }) => kind !== 'awaited' || !of.drain);
    return {
      state,
      needs_attention: needsAttention,
      ...fields,
      ...this.#describeReach(key, subject),
      serving,
      ...describeUnobserved(tally),
      ...(yield* this.#describing(shortage, listed, serving)),
      ...(minUp > 0 && { min_up: minUp, ...(counting !== serving && { counting }) }),
      ...(drained && { drained }),
      ...(region !== undefined && { region }),
      ...(unserved && { unserved }),
      ...(failing_calls && { failing_calls }),
      ...(hasVanished && { vanished: true }),
      ...(canEnd && { ends_with_expect: true }),
    };
  }

  /** Returns the tallies of the local instances that a caller in an environment gets. */
  #reached(service: string, environment: Environment | undefined, tallies: Tallies) {
    const reach = reachFor(this.#records, service, environment ?? assumedEnvironment);
    return reachedTallies(tallies, reach, this.#records.sharing);
  }

  /** Returns with whom production shares a service. Without an instance, it shares the outage as it did its last instance. */
  #sharedWith(service: string, key: Scope['key'], tallies: Tallies): string | undefined {
    const { rosters, history, sharing } = this.#records;
    const last = tallies.has(key)
      ? undefined
      : rosters.of(service).find(({ environment }) => environment === 'production')?.last;
    const removed = last && removalOf(last, history)?.instance.registration;
    return removed ? placeOf(removed, sharing).sharedWith : sharedWith(tallies, key, sharing);
  }

  /** Returns what `verdictIn` and `verdictFor` need to choose among the verdicts on a service. */
  #describeReach(key: Scope['key'], { service, tallies, present }: Subject) {
    if ((key ?? assumedEnvironment) !== assumedEnvironment) return undefined;
    const shared_with = this.#sharedWith(service, key, tallies);
    const isUnclaimed = hasRival(present) && claimsFor(this.#records, service, undefined).length === 0;
    return { ...(shared_with && { shared_with }), ...(isUnclaimed && { unclaimed: true }) };
  }

  *#describing(shortage: Shortage, listed: ListedService | undefined, serving: number) {
    const { usual, vacancies, failures, spare, noted, starting, newcomer } = shortage;
    const failure = failureOf(listed, shortage, this.#records);
    const recent_failures = listRecentFailures(shortage);
    const version = newcomer && statedVersion(newcomer.version);
    return {
      failed: onePerProcess([...failures.map(({ of }) => of.id), ...spare], (id) => id, findEarlierIds(listed)).length,
      ...(starting > 0 && { starting }),
      ...(version && { starting_version: version }),
      ...(usual > serving && { served_before: usual }),
      ...(vacancies.length > 0 && { vacancies: yield* grouping(vacancies) }),
      ...(failure && { failure }),
      ...(noted?.failure && { spare_failure: shownFailure(noted.failure) }),
      ...(recent_failures.length > 0 && { recent_failures }),
    };
  }

  /** Returns the environments that need the service. It may omit those whose need cannot change a verdict. */
  *#findingNeeds(service: string, listed: ListedService | undefined, tallies: Tallies): Sliced<Environments> {
    const { catalog } = this.#records;
    const isEnding = [...tallies].some(
      ([key, { serving, terminating }]) => serving === 0 && terminating > 0 && !isPreview(key),
    );
    const matters = listed ? mattersFor(this.#records, listed, !isEnding && !isOutsideProduction(listed)) : () => true;
    const needs = yield* findingNeeds(catalog, service, matters);
    for (const { environment, dependent } of (yield* this.findingLostDependents()).get(service) ?? []) {
      if (matters(environment, dependent)) needs.add(environment);
      if (slice.isOver()) yield;
    }
    return needs;
  }

  *#addingPeerEnvironments(service: string, present: Environments): Sliced<void> {
    for (const [, copied] of copiesOf(this.#records, service))
      for (const [environment, { serving }] of yield* tallying(copied))
        if (serving > 0 && !isPreview(environment)) present.add(environment);
  }

  *#lookingAbroad(service: string, environment: Environment): Sliced<Abroad | undefined> {
    const found: (Abroad & { readonly distance: number })[] = [];
    for (const [region, copied] of copiesOf(this.#records, service)) {
      const [first] = copied.headers();
      // An environment that has the service here, or keeps its name, holds its callers in every region.
      const claims = [undefined, copied].flatMap((each) => claimsFor(this.#records, service, environment, each));
      const reach = reachOf(environment, copied.environments.map(hiddenIn), claims);
      const reached = reachedTallies(yield* tallying(copied), reach, this.#records.sharing);
      const tally = reached.find(({ serving }) => serving > 0) ?? reached[0];
      if (!tally) continue;
      const state = tally.serving + tally.draining > 0 ? 'up' : tally.unknown > 0 ? 'unknown' : 'down';
      found.push({
        state,
        region,
        isOnlyPresumed: areOnlyPresumed(reached),
        distance: first?.registration.distance ?? 0,
      });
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

/**
 * A caller that is not listed can name any environment. Its findings add no verdict to a service that has one, because a
 * further verdict could change whether dependents are ready. A caller that names none counts for a verdict that exists.
 */
function placed(findings: Subject['findings'], present: Environments): Subject['findings'] {
  if (!findings) return undefined;
  if (present.size === 0) for (const { environment } of findings) if (!isPreview(environment)) present.add(environment);
  const environment = present.has(assumedEnvironment) ? assumedEnvironment : [...present][0];
  return findings.map((each) => (each.environment || present.has(undefined) ? each : { ...each, environment }));
}

/** Counts the serving instances that no observation shows to be up. */
function describeUnobserved({ presumed, notChecked }: Readonly<Tally>): Pick<Verdict, 'presumed' | 'not_checked'> {
  return { ...(presumed > 0 && { presumed }), ...(notChecked > 0 && { not_checked: notChecked }) };
}

/** Returns whether the service runs where the callers without an environment go if production lacks it. */
function hasRival(present: Environments): boolean {
  return present.has('staging') || present.has('development');
}

/**
 * The verdicts that need attention come first, and the previews last. Production leads its group, and then the worst state.
 * A failure in development never hides one in another environment.
 */
function rankOf({ state, needs_attention, environment }: EnvironmentVerdict): number {
  const group = isPreview(environment) ? 3 : !needs_attention ? 2 : isDevelopment(environment) ? 1 : 0;
  return group * (worstFirst.length + 1) + (environment === 'production' ? -1 : worstFirst.indexOf(state));
}
