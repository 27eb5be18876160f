import type { ServiceFact } from '../responses/verdict.ts';

export type { ServiceFact };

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

/** Each environment has its own facts. A report on all of them states a fact that they share only once. */
export function distinctFacts<Fact extends Pick<ServiceFact, 'text'>>(facts: readonly Fact[]): Fact[] {
  return facts.filter((fact, at) => facts.findIndex(({ text }) => text === fact.text) === at);
}
