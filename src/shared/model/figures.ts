export type { FigureHistory, MemberFigures } from './responses/cluster.ts';

/**
 * The load measurements of a member, which keeps their values for the last two minutes. Members exchange the values in
 * this order, so add new measurements at the end.
 */
export const loadFigures = [
  'heartbeats_per_second',
  'writes_per_second',
  'commit_ms',
  'sync_ms',
  'event_loop_delay_ms',
  'watchers',
  'memory_bytes',
  'log_entries',
] as const;

export type LoadFigure = (typeof loadFigures)[number];

/** A value is `null` if there was nothing to measure. */
export type Load = Readonly<Record<LoadFigure, number | null>>;

export function byFigure<T>(pick: (figure: LoadFigure, position: number) => T): Readonly<Record<LoadFigure, T>> {
  return Object.fromEntries(loadFigures.map((name, position) => [name, pick(name, position)])) as Record<LoadFigure, T>;
}
