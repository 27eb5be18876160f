/**
 * The subject of every report is a service in one environment. A report selects that environment with this file before it
 * computes any fact, and from then on reads only what the selection covers.
 */

import {
  type EnvironmentVerdict,
  type Verdict,
  verdictFor,
  verdictIn,
  verdictStates,
  withoutPreviews,
} from '../../shared/model/verdict.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { CatalogNode } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Environment, Status } from '../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { sizeOf } from '../../state/registry/catalog/service-counts.ts';

/** Whether an instance, a failure or a need in an environment belongs to a report. `undefined` stands for no environment. */
export type Covers = (environment: Environment | undefined) => boolean;

/** Covers one environment, or else all outside the previews. The instances without an environment belong to production. */
export function covering(environment: Environment | undefined): Covers {
  return environment ? (each = assumedEnvironment) => each === environment : (each) => !isPreview(each);
}

export function environmentOfVerdict({ environment }: EnvironmentVerdict): Environment {
  return environment ?? assumedEnvironment;
}

/** Covers the instances that a verdict is about. */
export function coveringVerdict(verdict: EnvironmentVerdict): Covers {
  return covering(environmentOfVerdict(verdict));
}

/** A preview raises no alarm, but its own reports show the same troubles as those of any other environment. */
export function isInTrouble({ state }: EnvironmentVerdict): boolean {
  return verdictStates[state].needsAttention;
}

/**
 * Returns the verdict that a report is about. With an environment, it says nothing about any other one, unless the callers
 * there borrow or share the service. Without an environment, it is about production, unless only another one needs
 * attention or the service does not run there.
 */
export function selectVerdict(whole: Verdict, environment: Environment | undefined): Verdict {
  if (environment) return asOwnVerdict(verdictIn(whole, environment));
  return isPreview(whole.environment) ? whole : withoutPreviews(whole);
}

/** Removes from a verdict what depends on whether the service runs in other environments too. */
export function asOwnVerdict({ unclaimed: _, ...verdict }: EnvironmentVerdict): EnvironmentVerdict {
  const isAssumed = !verdict.environment && (verdict.state !== 'stopped' || verdict.vacancies);
  return isAssumed ? { ...verdict, environment: assumedEnvironment, environment_assumed: true } : verdict;
}

/** Returns the verdict on the instances that a caller gets. @param caller is `undefined` for a caller without an environment */
export function verdictSeenBy(caller: Environment | undefined, whole: Verdict): EnvironmentVerdict {
  const { others: _, ...verdict } = caller ? verdictIn(whole, caller) : verdictFor(undefined, whole);
  return verdict;
}

/** Covers the environments whose callers get the instances of one of a service's verdicts. */
export function coveringCallers(whole: Verdict, verdict: EnvironmentVerdict): Covers {
  const own = environmentOfVerdict(verdict);
  return (caller) => {
    if ((caller ?? assumedEnvironment) === own) return true;
    if (isPreview(caller)) return false;
    const seen = verdictSeenBy(caller, whole);
    return seen.state === verdict.state && environmentOfVerdict(seen) === own;
  };
}

/** Returns the environments of a service's instances. */
export function environmentsOf(service: ListedService): readonly (Environment | undefined)[] {
  const named = service.environments;
  const withoutOne = service.size - named.reduce((sum, each) => sum + service.sizeIn(each), 0);
  return withoutOne > 0 ? [...named, undefined] : named;
}

/** Returns a service unless none of its instances is covered. */
export function listedAmong(service: ListedService | undefined, covers: Covers): ListedService | undefined {
  return service && environmentsOf(service).some(covers) ? service : undefined;
}

/** Returns the number of the covered ids in each status. */
export function countsAmong(service: ListedService | undefined, covers: Covers): Record<Status, number> {
  const hasUnlabelled = covers(undefined);
  const counts = { up: 0, unknown: 0, unhealthy: 0, ...(hasUnlabelled && service?.counts) };
  // Only the total includes the instances without an environment, so the other environments are subtracted from it.
  const sign = hasUnlabelled ? -1 : 1;
  for (const environment of service?.environments.filter((each) => covers(each) !== hasUnlabelled) ?? [])
    for (const status of ['up', 'unknown', 'unhealthy'] as const)
      counts[status] += sign * (service?.countsIn(environment)[status] ?? 0);
  return counts;
}

export function sizeAmong(service: ListedService | undefined, covers: Covers): number {
  return sizeOf(countsAmong(service, covers));
}

/** Returns the node of the dependency graph that has only the covered instances of a service. */
export function nodeAmong(service: ListedService, covers: Covers): CatalogNode {
  return environmentsOf(service).every(covers)
    ? service.node()
    : service.nodeAmong(covers, countsAmong(service, covers));
}
