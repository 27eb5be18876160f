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

/**
 * The current load of a member, and facts about its snapshot. Rates and durations cover the last 5 seconds, and the
 * rate of heartbeats covers the last 10. Durations are the 99th percentile.
 */
export interface MemberFigures extends Load {
  /** The time of the last change in the member's snapshot, or `null` if the member has no snapshot. */
  readonly snapshot_at: string | null;
  readonly snapshot_bytes: number;
  /** The index of the last log entry in the member's snapshot. */
  readonly snapshot_index: number;
}

/** The load of all members during the last two minutes, as time series. */
export interface FigureHistory {
  readonly interval_seconds: number;
  /** The time of the last value of each series. */
  readonly to: string;
  /** This series and the next are for the whole cluster: each value is the sum over all members. */
  readonly heartbeats_per_second: readonly (number | null)[];
  readonly writes_per_second: readonly (number | null)[];
  /** Maps the name of each member to its series. The oldest value comes first, and an unknown value is `null`. */
  readonly members: Readonly<Record<string, Readonly<Record<LoadFigure, readonly (number | null)[]>>>>;
}

export function byFigure<T>(pick: (figure: LoadFigure, position: number) => T): Readonly<Record<LoadFigure, T>> {
  return Object.fromEntries(loadFigures.map((name, position) => [name, pick(name, position)])) as Record<LoadFigure, T>;
}
