/**
 * Figures that change all the time. Members keep those of the last two minutes. They exchange the values in this order, so
 * add new ones at the end.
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

/** `null` if there was nothing to measure. */
export type Load = Readonly<Record<LoadFigure, number | null>>;

/**
 * Load and snapshot of a member. Rates and times cover the last 5 seconds, heartbeats the last 10. Times are the 99th percentile.
 */
export interface MemberFigures extends Load {
  /** Time of the last change in its snapshot. `null` without a snapshot. */
  readonly snapshot_at: string | null;
  readonly snapshot_bytes: number;
  /** Index of the last log entry in its snapshot. */
  readonly snapshot_index: number;
}

/** The last two minutes of all members. */
export interface FigureHistory {
  readonly interval_seconds: number;
  /** Time of the last values. */
  readonly to: string;
  /** Of the whole cluster: the sum of its members. */
  readonly heartbeats_per_second: readonly (number | null)[];
  readonly writes_per_second: readonly (number | null)[];
  /** By member. Oldest first, `null` where unknown. */
  readonly members: Readonly<Record<string, Readonly<Record<LoadFigure, readonly (number | null)[]>>>>;
}

export function byFigure<T>(pick: (figure: LoadFigure, position: number) => T): Readonly<Record<LoadFigure, T>> {
  return Object.fromEntries(loadFigures.map((name, position) => [name, pick(name, position)])) as Record<LoadFigure, T>;
}
