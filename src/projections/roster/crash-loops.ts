/** Follows the series of successive failures in one roster. Instances that fail side by side each have their own series. */

import { flappingFailures } from '../../shared/model/verdict.ts';
import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import type { InstanceObservation } from './observations.ts';
import { togetherMs } from './serving-sites.ts';

/** A failure counts towards a crash loop for this long. */
export const flappingMs = 900_000;

/** A mass failure begins no more series than this. */
const maxSeries = 32;

interface CountedFailure extends Pick<InstanceObservation, 'id' | 'atMs'> {
  /** The hash of the site, if no failure was seen, but a new id has followed this one. That is called a restart. */
  readonly restartAt?: number;
}

export interface Series extends Pick<InstanceObservation, 'environment' | 'version' | 'lastSignMs'> {
  /** When the first failure of the series happened, however long ago that was. */
  readonly sinceMs: number;
  /** The latest failures within `flappingMs`, with the oldest first. */
  readonly failures: readonly CountedFailure[];
}

export type Started = Pick<InstanceObservation, 'id' | 'version' | 'registeredAtMs'>;

export function isFlapping({ failures }: Series): boolean {
  return failures.length >= flappingFailures;
}

/** A restart can be a redeployment or the start of a further worker, so it counts as a failure only in a crash loop. */
export function certainFailuresOf(series: Series): Series['failures'] {
  return isFlapping(series) ? series.failures : series.failures.filter(({ restartAt }) => restartAt === undefined);
}

/** A failure continues the series of its own id, or else the latest one that had ended before its instance registered. */
export function withFailure(all: readonly Series[], seen: InstanceObservation): readonly Series[] {
  const { id, atMs, registeredAtMs } = seen;
  const own = all.find(({ failures }) => failures.at(-1)?.id === id);
  const before = own ?? all.findLast((each) => each.lastSignMs <= registeredAtMs);
  // The result of a failed check can arrive just after the new id, and then belongs to the same restart.
  const last = own?.failures.at(-1);
  const isCounted = last?.restartAt !== undefined && atMs < last.atMs + togetherMs;
  return isCounted ? all : continuing(all, before, seen, { id, atMs });
}

/** A new id of a process has registered, and `id` is the one that has served until then. */
export interface Restart extends Pick<InstanceObservation, 'id' | 'atMs' | 'environment' | 'version'> {
  readonly site: string;
}

/**
 * A restart continues the series at its site. It does not count if a check has already seen that end of the process. The
 * workers of a pool look like the ids of one process, so the ids that start together count once.
 */
export function withRestart(all: readonly Series[], restart: Restart): readonly Series[] {
  const { id, atMs } = restart;
  const restartAt = hashOfText(restart.site);
  const isSame = (each: CountedFailure): boolean =>
    each.restartAt === undefined ? each.id === id : each.restartAt === restartAt && atMs < each.atMs + togetherMs;
  if (all.some(({ failures }) => failures.some(isSame))) return all;
  const before = all.findLast(({ failures }) => failures.some((each) => each.restartAt === restartAt));
  return continuing(all, before, { ...restart, lastSignMs: atMs }, { id, atMs, restartAt });
}

/** A program that deregisters leaves no earlier ids behind, so the new ids at its site were workers or planned starts. */
export function withoutRestartsAt(all: readonly Series[], site: string): readonly Series[] {
  const hash = hashOfText(site);
  return keepingFailures(all, ({ restartAt }) => restartAt !== hash);
}

function continuing(
  all: readonly Series[],
  before: Series | undefined,
  { environment, version, lastSignMs }: Pick<Series, 'environment' | 'version' | 'lastSignMs'>,
  failure: CountedFailure,
): readonly Series[] {
  if (!before && all.length >= maxSeries) return all;
  const failures = [...(before?.failures ?? []), failure].slice(-flappingFailures);
  return [
    ...all.filter((each) => each !== before),
    { environment, version, lastSignMs, sinceMs: before?.sinceMs ?? failure.atMs, failures },
  ];
}

/** Returns whether an instance has run beside the failures of all series, so that its own failure would continue none. */
export function isBystander(all: readonly Series[], { id, site = '', registeredAtMs }: InstanceObservation): boolean {
  const hash = hashOfText(site);
  const isOwn = ({ failures }: Series): boolean =>
    failures.at(-1)?.id === id || failures.some(({ restartAt }) => restartAt === hash);
  return all.every((series) => !isOwn(series) && registeredAtMs < series.lastSignMs);
}

/** A process with another version ends a series, as in a rollback. A peer that only returns from a drain does not. */
export function isEndedBy(series: Series, started: Started): boolean {
  if (started.version === series.version) return false;
  return started.registeredAtMs >= series.sinceMs || started.id === series.failures.at(-1)?.id;
}

export function keepingFailures(all: readonly Series[], keeps: (each: CountedFailure) => boolean): readonly Series[] {
  if (all.every(({ failures }) => failures.every(keeps))) return all;
  return all.flatMap((series) => {
    const failures = series.failures.filter(keeps);
    if (failures.length === series.failures.length) return series;
    return failures.length > 0 ? { ...series, failures } : [];
  });
}
