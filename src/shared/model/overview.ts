import type { Environment } from '../replicated/records.ts';
import type { MinimumNote } from './responses/overview.ts';
import type { VerdictState } from './verdict.ts';

export type { WatcherRecord } from './responses/cluster.ts';
export type * from './responses/overview.ts';
export type { Unserved } from './responses/verdict.ts';

/**
 * The verdict decides whether a service has a problem. The kind says which of its instances are affected:
 *
 * - `missing`: it has no instance, and other services depend on it, or did until they expired.
 * - `down`: it has instances, but none is up.
 * - `unhealthy`: some of its instances are unhealthy.
 * - `expired`: in the last hour, instances crashed or were removed for missing heartbeats or a failing check, and
 *   were not replaced.
 * - `flapping`: its instances fail again and again, with 3 successive failures in 15 minutes.
 * - `unserved`: it has none of these problems, but an interface such as DNS returns no instance of it, for example
 *   because all instances are draining. This also applies if it has candidates, and none of them can lead.
 * - `below_minimum`: it has none of these problems, but fewer instances serve than its `min_up` asks for, or a restart is
 *   overdue.
 * - `failing_calls`: it has none of these problems, but callers report that calls to it, or its own calls, fail.
 */
export const problemKinds = [
  'missing',
  'down',
  'unhealthy',
  'expired',
  'flapping',
  'unserved',
  'below_minimum',
  'failing_calls',
] as const;

export type ProblemKind = (typeof problemKinds)[number];

/** States the count and the facts of a service that needs no attention, but has a large or repeated loss, a start or failing calls. */
export type ServiceNote = MinimumNote;

export interface SearchQuery {
  /** The text to find in a name, id, address, version, tag, owner or region. */
  readonly text: string;
  /** The maximum number of hits, from 1 to 100. The default is 10. */
  readonly limit?: number | undefined;
}

/** What the metrics report about a service in one environment. */
export interface ServiceState {
  readonly service: string;
  /** Instances without an environment count as production. */
  readonly environment: Environment;
  readonly state: VerdictState;
  readonly minUp: number | undefined;
  readonly instances: Readonly<Record<'serving' | 'draining' | 'starting' | 'unknown' | 'failed', number>>;
}

export interface NodeState {
  readonly node: string;
  readonly state: 'up' | 'unknown' | 'down';
  readonly isDraining: boolean;
}

export interface ServiceStates {
  readonly services: readonly ServiceState[];
  readonly nodes: readonly NodeState[];
}
