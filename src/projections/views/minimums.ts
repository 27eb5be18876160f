/** Says that a service is below its `min_up`, or that its minimum blocks every drain. Other facts say why instances lack. */

import { type Sliced, slice } from '../../shared/base/slices.ts';
import { counted } from '../../shared/base/text/formats.ts';
import type { EnvironmentVerdict } from '../../shared/model/verdict.ts';
import { environmentOf } from '../../shared/replicated/drains/guard.ts';
import { serverOf } from '../../shared/replicated/drains/servers.ts';
import { assumedEnvironment, type Environment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { isGone, type Roster } from '../roster/roster.ts';
import { findSurplusIds } from './verdict/surplus-ids.ts';
import { listOf } from './why/sentences.ts';

/** Returns `undefined` if the service has no minimum, or can spare a server. */
export function* describingMinimum(
  name: string,
  service: ListedService | undefined,
  verdict: EnvironmentVerdict,
  roster: Roster | undefined,
): Sliced<string | undefined> {
  const { min_up: minimum, counting = verdict.serving, environment } = verdict;
  if (!minimum) return undefined;
  const { size, leaving } = yield* sizingDrain(service, environment ?? assumedEnvironment, minimum);
  const isBlocked = size - leaving < minimum && service?.declaresMinimum;
  const warned = counting < verdict.serving ? `, and has ${counting}${explainCount(service)}` : '';
  const together = isBlocked && size > minimum ? `, and the ${leaving} workers of a server leave together` : '';
  const needs = `${name} needs ${counted(minimum, 'instance')} up${environment ? ` in ${environment}` : ''}${warned}${together}`;
  if (!isBlocked) return counting < minimum ? `${needs}.` : undefined;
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

/** Says why fewer instances count than serve, in words that follow the number. */
function explainCount(service: ListedService | undefined): string {
  return service?.clashingSpellings() ? ' that count for one of its names' : ' without a warning';
}

/**
 * Counts the listed instances of an environment, and those that leave with the smallest drain. It stops as soon as that
 * drain certainly leaves the minimum.
 */
function* sizingDrain(
  service: ListedService | undefined,
  environment: Environment,
  minimum: number,
): Sliced<{ readonly size: number; readonly leaving: number }> {
  const surplus = findSurplusIds(service);
  const workers = new Map<string, number>();
  let [size, leaving] = [0, Number.POSITIVE_INFINITY];
  for (const instance of service?.headers() ?? []) {
    if (slice.isOver()) yield;
    if (environmentOf(instance) !== environment || surplus.has(instance.registration.id)) continue;
    const server = leaving > 1 ? serverOf(instance) : undefined;
    if (server === undefined) leaving = 1;
    else workers.set(server, (workers.get(server) ?? 0) + 1);
    if (++size - leaving >= minimum) break;
  }
  for (const count of workers.values()) leaving = Math.min(leaving, count);
  return { size, leaving };
}
