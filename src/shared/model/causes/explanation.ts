import type { Phrase } from '../../base/text/phrases.ts';
import type { Verdict } from '../verdict.ts';
import type { ServiceFact } from './service-facts.ts';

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

/** One recorded fact that belongs to an explanation. */
export interface Fact {
  /** `evidence` is the first sign of the outage, `change` happened shortly before it, and `effect` followed from it. */
  readonly kind: 'evidence' | 'change' | 'effect';
  readonly at: string;
  /** The service that the fact is about; absent for an event of the registry itself. */
  readonly service?: string | undefined;
  /** Who requested the change, as in the history; absent if nobody did. */
  readonly actor?: string | undefined;
  /** One sentence, without the time. It can contain text from clients, such as the output of a check. */
  readonly text: string;
}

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

/** One row in the table of changes. It stands for all equal changes of one subject, and claims no cause. */
export interface RecordedChange {
  /** The time of the first of the equal changes. */
  readonly at: string;
  /** The time of the last one. It is absent if that is `at` too. */
  readonly until?: string | undefined;
  /** A later release can add kinds. */
  readonly kind: (typeof changeKinds)[number];
  /** What has changed, for people: the name of a service, "node" or "registry". */
  readonly subject: string;
  /** The service, or at most 20 nodes, that have changed. Both are absent for the registry itself. */
  readonly service?: string | undefined;
  readonly nodes?: readonly string[] | undefined;
  /** The ids of at most 20 instances that have changed, and the number of all. */
  readonly instances?: readonly string[] | undefined;
  readonly instances_total?: number | undefined;
  /** The version, the environment or the address before and after the change, if all the instances share it. */
  readonly before?: string | undefined;
  readonly after?: string | undefined;
  /** At most 20 of those who requested the changes, as in the history. The field is absent if nobody did. */
  readonly actors?: readonly string[] | undefined;
  /** The change in a few words. It can contain text from clients, such as the output of a check. */
  readonly text: string;
}

export const statementKinds = ['verdict', 'fact', 'history', 'advice'] as const;

/** One part of the summary of an explanation. */
export interface Statement extends Phrase {
  /** `fact` and `advice` are current facts, and `history` is what the history adds. A later release can add kinds. */
  readonly kind: (typeof statementKinds)[number];
}

/** Says which instance leads a service in one environment, or why none does. */
export interface Leadership extends Phrase {
  /** The environment is absent for the candidates that have none. */
  readonly environment?: string | undefined;
  /** The id of the instance that leads. It is absent if no instance leads. */
  readonly instance?: string | undefined;
  /** The fencing token of that instance. */
  readonly leader_token?: number | undefined;
  /** When the instance was elected, or when the last leader lost its place. It is absent if the history lacks that change. */
  readonly since?: string | undefined;
  /** The same facts in sentences, with the reason of the last change. */
  readonly text: string;
}

/** Explains an outage of a service from the history. Every interface shows this same result. */
export interface Explanation {
  readonly service: string;
  /** The environment that the explanation is about. Unless the query names one, it is production, or else the one with the problem. */
  readonly environment?: string | undefined;
  /** The answer in a few sentences. It also says so if there was no outage, or if the history has no cause. */
  readonly summary: string;
  /** The parts of the summary in their order. */
  readonly statements?: readonly Statement[] | undefined;
  /** The present verdict on the service. It is absent if the query asks about an earlier time. */
  readonly verdict?: Verdict | undefined;
  /** The current facts about the service, which the summary states too. The field is absent without any, and if the query asks about an earlier time. */
  readonly current_facts?: readonly ServiceFact[] | undefined;
  /** When the outage began; absent if there was none, or if it began before the history. */
  readonly began_at?: string | undefined;
  /** When the outage ended; absent while it lasts. */
  readonly ended_at?: string | undefined;
  /** Absent if there was no outage, or if the history has no cause. A later release can add causes. */
  readonly cause?: Cause | undefined;
  /** The guesses that no fact speaks against. The first one is the `cause`. The field is absent, and never empty, without any. */
  readonly likely_causes?: readonly Cause[] | undefined;
  /** If a dependency is a likely cause, this has the services from this one to that dependency. */
  readonly cause_path?: readonly string[] | undefined;
  /** The facts, oldest first. */
  readonly facts: readonly Fact[];
  /** At most ten changes from shortly before and during the problem, oldest first. The field is absent without any. */
  readonly changes?: readonly RecordedChange[] | undefined;
  /** If `changes` may lack some changes, the history has all of them from this time on. */
  readonly more_changes_since?: string | undefined;
  /** The services that depend on this service, directly or not, and that failed during its outage. */
  readonly affected: readonly string[];
  /** The service's leader in the environment of the explanation. The field is absent, and never empty, without candidates. */
  readonly leaders?: readonly Leadership[] | undefined;
}

export type ShownRow = Pick<RecordedChange, 'at' | 'until' | 'subject' | 'actors' | 'text'> & Pick<Fact, 'actor'>;

/** Returns the rows of the table. Without changes, the table shows the facts. */
export function listRows({ changes, facts }: Explanation): readonly ShownRow[] {
  return changes ?? facts.map((fact) => ({ ...fact, subject: fact.service ?? 'registry' }));
}
