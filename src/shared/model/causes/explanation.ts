import type { Explanation, Fact, RecordedChange } from '../responses/explanation.ts';

export type * from '../responses/explanation.ts';

/** Asks why a service is down, or was down. */
export interface WhyQuery {
  readonly service: string;
  /** Explains the outage at this time (RFC 3339) instead of the current or latest outage. */
  readonly at?: string | undefined;
  /** Considers only the instances of this environment. */
  readonly environment?: string | undefined;
}

/**
 * The recorded cause of an outage:
 *
 * - `crash`: the process ended with an exit code other than 0, by a signal, by an uncaught exception, or for lack of memory.
 * - `release`: the instances failed soon after a new version had registered.
 * - `check`: a health check failed.
 * - `dependency`: a service on which this service depends failed first.
 * - `drain`: somebody drained the instances.
 * - `deregistration`: somebody deregistered the instances.
 * - `heartbeats`: the heartbeats stopped.
 * - `registry`: the registry itself restarted, was restored, or had no leader.
 * - `source`: the source of the instances reported them as unhealthy, removed them, or was not renewed.
 * - `node`: the agent of the instances' node stopped sending heartbeats, or that node failed a check or rebooted.
 */
export const causes = [
  'crash',
  'release',
  'check',
  'dependency',
  'drain',
  'deregistration',
  'heartbeats',
  'registry',
  'source',
  'node',
] as const;

export type Cause = (typeof causes)[number];

/** What a row in the table of changes records. */
export const changeKinds = [
  /** Instances registered, and took the place of no other instance. */
  'added',
  /** Instances of the same version registered again, under the id or at the address of earlier ones. */
  'restart',
  /** Instances got the version `after`. */
  'release',
  /** Instances got another address. */
  'address',
  /** Instances moved to the environment `after`. */
  'move',
  /** Instances got other metadata, checks, lease times or weights. */
  'update',
  'stop',
  'drain',
  'undrain',
  'crash',
  /** Instances failed a check, sent no heartbeat, or were reported as unhealthy by their source. */
  'failure',
  /** Instances that had failed became healthy again. */
  'recovery',
  /** A node rebooted. */
  'boot',
  /** Somebody stated how many instances should serve. */
  'expected',
  /** The registry itself was disturbed, for example by a time without a leader. */
  'registry',
] as const;

export const statementKinds = ['verdict', 'fact', 'history', 'advice'] as const;

export type ShownRow = Pick<RecordedChange, 'at' | 'until' | 'subject' | 'actors' | 'text'> & Pick<Fact, 'actor'>;

/** Returns the rows of the table. Without changes, the table shows the facts. */
export function listRows({ changes, facts }: Explanation): readonly ShownRow[] {
  return changes ?? facts.map((fact) => ({ ...fact, subject: fact.service ?? 'registry' }));
}
