/** The options, the defaults and the states of a `ServiceView`. */

/** A view serves for this long by default while no member can be reached. */
export const outageKeepMs: number = 24 * 3_600_000;

/**
 * By default, a view keeps its instances for this long after it has found that the registry lost its data, or that the
 * registry refuses the watch.
 */
export const graceMs = 300_000;

export interface FollowOptions {
  /**
   * The view keeps the last known instances for this many milliseconds while no member can be reached, or after the
   * registry has lost its data. Without this option, the view keeps them for 24 hours in the first case, and for
   * 5 minutes in the second.
   */
  readonly keepMs?: number | undefined;
  /** Aborting this signal closes the view. */
  readonly signal?: AbortSignal | undefined;
  /**
   * How long the caller waits for the view. It shortens the timeout of the watch, so that one hanging member cannot use
   * up all of this time.
   * @internal
   */
  readonly waitMs?: number | undefined;
  /**
   * The view ignores the instances of this source. A sync's own instances return first after the registry has lost its
   * data, and must not end the wait for the other instances of their service.
   * @internal
   */
  readonly exceptSource?: string | undefined;
}

/**
 * - `starting`: no response yet
 * - `live`: the watch is open, and the view changes with the registry
 * - `stale`: some instances are the last known ones, because the watch broke, the registry lost its data, or the view waits
 *   for instances that fell silent while it was cut off itself
 * - `failed`: the registry rejected the filter
 * - `closed`
 */
export type ViewState = 'starting' | 'live' | 'stale' | 'failed' | 'closed';
