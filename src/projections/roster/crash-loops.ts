/** Follows the series of successive failures in one roster. Instances that fail side by side each have their own series. */

import type { InstanceObservation } from './observations.ts';

/** This many successive failures within `flappingMs` are a crash loop. */
const flappingFailures = 3;
export const flappingMs = 900_000;

/** A mass failure begins no more series than this. */
const maxSeries = 32;

export interface Series extends Pick<InstanceObservation, 'environment' | 'version' | 'lastSignMs'> {
  /** When the first failure of the series happened, however long ago that was. */
  readonly sinceMs: number;
  /** The latest failures within `flappingMs`, with the oldest first. */
  readonly failures: readonly Pick<InstanceObservation, 'id' | 'atMs'>[];
}

export type Started = Pick<InstanceObservation, 'id' | 'version' | 'registeredAtMs'>;

export function isFlapping({ failures }: Series): boolean {
  return failures.length >= flappingFailures;
}

/** A failure continues the series of its own id, or else the latest one that had ended before its instance registered. */
export function withFailure(all: readonly Series[], seen: InstanceObservation): readonly Series[] {
  const { id, atMs, environment, version, lastSignMs, registeredAtMs } = seen;
  const before =
    all.find(({ failures }) => failures.at(-1)?.id === id) ?? all.findLast((each) => each.lastSignMs <= registeredAtMs);
  if (!before && all.length >= maxSeries) return all;
  const failures = [...(before?.failures ?? []), { id, atMs }].slice(-flappingFailures);
  return [
    ...all.filter((each) => each !== before),
    { environment, version, lastSignMs, sinceMs: before?.sinceMs ?? atMs, failures },
  ];
}

/** Returns whether an instance has run beside the failures of all series, so that its own failure would continue none. */
export function isBystander(all: readonly Series[], { id, registeredAtMs }: InstanceObservation): boolean {
  return all.every(({ failures, lastSignMs }) => failures.at(-1)?.id !== id && registeredAtMs < lastSignMs);
}

/** A process with another version ends a series, as in a rollback. A peer that only returns from a drain does not. */
export function isEndedBy(series: Series, started: Started): boolean {
  if (started.version === series.version) return false;
  return started.registeredAtMs >= series.sinceMs || started.id === series.failures.at(-1)?.id;
}

export function withRecentFailures(all: readonly Series[], isRecent: (atMs: number) => boolean): readonly Series[] {
  if (all.every(({ failures }) => failures.every(({ atMs }) => isRecent(atMs)))) return all;
  return all.flatMap((series) => {
    const failures = series.failures.filter(({ atMs }) => isRecent(atMs));
    if (failures.length === series.failures.length) return series;
    return failures.length > 0 ? { ...series, failures } : [];
  });
}
