import type { Phrase } from '../../base/text/phrases.ts';
import type { Environment } from '../../replicated/records.ts';

/** The kinds of facts about a service, in the order in which reports state them. */
export const serviceFactKinds = [
  /** A node of the service has a problem. */
  'node',
  /** Its instances fell silent together with others. */
  'silence',
  /** Instances do not serve for one reason, such as a crash, a failed check, a stop or a drain. */
  'loss',
  /** Calls to the service fail. */
  'calls',
  /** Instances serve with a warning of a check. */
  'warning',
  /** Instances count as serving, although they have neither heartbeats nor a check of their own. */
  'not_checked',
  /** Instances have failed or restarted recently, and serve again or were replaced. */
  'restart',
  'release',
  /** Something else changed shortly before its trouble, in the service or at the other end of a failing call. */
  'change',
  /** Its minimum is not kept, or blocks drains. */
  'minimum',
  /** Something changes which instances the clients get, such as a missing address or a peer region. */
  'traffic',
  /** A service that it needs or calls fails, or has just failed. */
  'dependency',
  /** Its state in another environment. */
  'environment',
  /** What a person can do to settle its alarm. */
  'advice',
] as const;

/** What the registry has recorded, or what callers have reported. docs/verdicts.md explains each. */
export const observations = [
  'crash',
  'check',
  'heartbeats',
  'drain',
  'stop',
  'restart',
  'unchecked',
  'reported',
  'unconfirmed',
  'crash_loop',
  'repeated_failures',
  'new_registration',
  'safe_restart',
  'update',
  'move',
  'release',
  'outage',
  'calls',
  'some_calls',
  'past_calls',
  'unsent_calls',
  'needed',
] as const;

export type Observation = (typeof observations)[number];

/** One thing that the registry knows about the present of a service. Every report renders the same list of these. */
export interface ServiceFact extends Phrase {
  /** A later release can add kinds. */
  readonly kind: (typeof serviceFactKinds)[number];
  /** The name of the instance, the node or the service that the fact is about. Of several, it is the first. */
  readonly subject: string;
  /** When the fact began or last happened. The field is absent if the registry has not recorded that. */
  readonly at?: string | undefined;
  /** The environment of the verdict to which the fact belongs. */
  readonly environment?: Environment | undefined;
  /** The fact in sentences. It can contain text from clients, such as the output of a check. */
  readonly text: string;
  /** What the fact rests on. A later release can add values. This and the further fields are absent where they do not apply. */
  readonly seen?: Observation | undefined;
  /** The service that the fact is about, if that is another one than the service of the report. */
  readonly service?: string | undefined;
  /** The ids of at most 20 instances that the fact is about, and the number of all. */
  readonly instances?: readonly string[] | undefined;
  readonly instances_total?: number | undefined;
  /** The services whose processes have reported the calls, at most 20. The fact says nothing about other callers. */
  readonly callers?: readonly string[] | undefined;
  /** The attempts at those instances in the latest reports, and how many of them have failed. */
  readonly calls?: number | undefined;
  readonly failures?: number | undefined;
  /** The node or the address that the failing instances share, with each other or with those of other services. */
  readonly host?: string | undefined;
  /** When an outage ended. */
  readonly until?: string | undefined;
}

/** Each environment has its own facts. A report on all of them states a fact that they share only once. */
export function distinctFacts<Fact extends Pick<ServiceFact, 'text'>>(facts: readonly Fact[]): Fact[] {
  return facts.filter((fact, at) => facts.findIndex(({ text }) => text === fact.text) === at);
}
