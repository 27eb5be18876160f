/** Says that a service is below its `min_up`, or that its minimum blocks every drain. Other facts say why instances lack. */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { environmentOf } from '../../shared/model/drains/guard.ts';
import { serverOf } from '../../shared/model/drains/servers.ts';
import { assumedEnvironment, type Environment } from '../../shared/model/records.ts';
import type { EnvironmentVerdict } from '../../shared/model/verdict.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { isGone, type Roster } from '../roster/roster.ts';
import { counted, listOf } from './why/sentences.ts';

/** Returns `undefined` if the service has no minimum, or has a spare instance. */
export function* describingMinimum(
  name: string,
  service: ListedService | undefined,
  verdict: EnvironmentVerdict,
  roster: Roster | undefined,
): Sliced<string | undefined> {
  const { min_up: minimum, counting = verdict.serving, environment } = verdict;
  if (!minimum || counting > minimum) return undefined;
  const { size, hasWorkers } = yield* countingServers(service, environment ?? assumedEnvironment, minimum);
  const counts = hasWorkers ? 'if the workers of each server count once' : 'without a warning';
  const which = service?.clashingSpellings() ? 'that count for one of its names' : counts;
  const warned = counting < verdict.serving ? `, and has ${counting} ${which}` : '';
  const needs = `${name} needs ${counted(minimum, 'instance')} up${environment ? ` in ${environment}` : ''}${warned}`;
  if (size > minimum || !service?.declaresMinimum) return counting < minimum ? `${needs}.` : undefined;
  // A lower minimum would let a broken release continue, so it is not advised while an instance is absent or has failed.
  const absent = roster?.vacancies.all().flatMap(({ of }) => (of.drain && isGone(of) ? (of.label ?? of.id) : [])) ?? [];
  const returns = `${listOf(absent)} ${absent.length > 1 ? 'return' : 'returns'}`;
  if (absent.length > 0) return `${needs}, so further drains wait until ${returns} or an instance is added.`;
  if (verdict.failed > 0) return `${needs}, which blocks every drain.`;
  // A clean stop can be a scale-in or the beginning of a reboot, and only the operator knows which.
  const advice = verdict.served_before
    ? `It usually has ${verdict.served_before}. If it is meant to stay smaller, lower min_up.`
    : 'Add an instance or lower min_up.';
  return `${needs}, which blocks every drain. ${advice}`;
}

/** Counts the listed servers of an environment, until there are more than `enough`. */
function* countingServers(
  service: ListedService | undefined,
  environment: Environment,
  enough: number,
): Sliced<{ readonly size: number; readonly hasWorkers: boolean }> {
  const servers = new Set<string>();
  let hasWorkers = false;
  for (const instance of service?.headers() ?? []) {
    if (slice.isOver()) yield;
    if (environmentOf(instance) !== environment) continue;
    const server = serverOf(instance);
    hasWorkers ||= server !== undefined;
    if (servers.add(server ?? instance.registration.id).size > enough) break;
  }
  return { size: servers.size, hasWorkers };
}
