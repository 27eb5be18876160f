/**
 * The verdict says whether a service is up in an environment (docs/verdicts.md). Members reach it in `views/verdict`, and
 * every report shows it with the words of this file. No report compares the statuses of instances for itself.
 */

import type { Unserved } from './overview.ts';
import type { Environment } from './records.ts';

interface StateRow {
  /** What people read. `verdictText` adds the environment and the region. */
  readonly word: string;
  readonly needsAttention: boolean;
  /** True if a caller finds an instance that works, here or in a peer region. */
  readonly serves: boolean;
}

/** The states, with the worst first. */
export const verdictStates = {
  /** No instance serves, and the last one crashed, expired or failed a check. */
  down: { word: 'down', needsAttention: true, serves: false },
  /** The service has no instance and no recent failure, but another service needs it. */
  missing: { word: 'missing', needsAttention: true, serves: false },
  /** The registry has no current evidence that any instance works, for example because a source is stale. */
  unknown: { word: 'unknown', needsAttention: true, serves: false },
  /** Only draining instances are left. */
  draining: { word: 'draining', needsAttention: true, serves: true },
  /** The local instances have failed, and a peer region serves. */
  failed_over: { word: 'failed over', needsAttention: true, serves: true },
  /** Some instances have failed, and others serve. */
  degraded: { word: 'partly down', needsAttention: true, serves: true },
  /** Instances stop and start again and again. */
  flapping: { word: 'flapping', needsAttention: true, serves: true },
  /** Instances serve, but an interface returns none of them, or no candidate can lead. */
  unserved: { word: 'partly served', needsAttention: true, serves: true },
  /** Nothing has failed, but fewer instances serve than the service's `min_up` asks for. */
  below_minimum: { word: 'below its minimum', needsAttention: true, serves: true },
  /** All instances serve, apart from those that start, stop or drain. */
  up: { word: 'up', needsAttention: false, serves: true },
  /** No local instance has failed or serves, and a peer region serves. */
  remote: { word: 'up', needsAttention: false, serves: true },
  /** The last instance stopped cleanly, or there never was one, and no service needs it. */
  stopped: { word: 'not running', needsAttention: false, serves: false },
} as const satisfies Record<string, StateRow>;

export type VerdictState = keyof typeof verdictStates;

export const failureKinds = ['crash', 'check', 'heartbeats', 'source', 'restart'] as const;

/** What the registry has recorded about a failed instance. */
export interface Failure {
  /**
   * `source` means that the instance's source reports it as unhealthy, or was not renewed until the instance expired.
   * `restart` means that the instance deregistered during a safe restart, and has not returned in time.
   */
  readonly kind: (typeof failureKinds)[number];
  /** The id of the instance. */
  readonly instance: string;
  /** The reason of a crash, such as `exit code 7`. */
  readonly reason?: string | undefined;
  /**
   * The address from which the responding member has refused heartbeats for this instance. Any caller can send such a
   * heartbeat, so this is evidence, and never changes the state.
   */
  readonly refused_from?: string | undefined;
  /** The node of the instance, if the missing heartbeats are those of its agent, or the check is a check of the node. */
  readonly node?: string | undefined;
}

/** The verdict on a service in one environment. */
export interface EnvironmentVerdict {
  /** A later release can add states. */
  readonly state: VerdictState;
  readonly needs_attention: boolean;
  /** Instances without an environment count as production. The field is absent if the service names no environment. */
  readonly environment?: Environment | undefined;
  /** The number of local instances that are up and do not drain. */
  readonly serving: number;
  /** The number of local instances that are unhealthy, or that crashed or expired in the last hour and were not replaced. */
  readonly failed: number;
  /** The greatest `metadata.min_up` among the local instances. The field is absent if none of them declares a minimum. */
  readonly min_up?: number | undefined;
  /** One of the failed instances. */
  readonly failure?: Failure | undefined;
  /** The nearest peer region that serves in place of this region. For `down` and `unknown`, the region with that state. */
  readonly region?: string | undefined;
  /** Present if an interface returns no instance of this environment, although not all of them have failed. */
  readonly unserved?: Unserved | undefined;
}

/** The verdict on the environment that matters most, which is production unless only another one needs attention. */
export interface Verdict extends EnvironmentVerdict {
  /** The verdicts on the other environments of the service. The field is absent, and never empty, without any. */
  readonly others?: readonly EnvironmentVerdict[] | undefined;
}

const notRunning = { state: 'stopped', needs_attention: false, serving: 0, failed: 0 } as const;

/** Returns the verdict on each environment of a service. */
export function verdictsOf({ others = [], ...first }: Verdict): readonly EnvironmentVerdict[] {
  return [first, ...others];
}

/** Narrows a verdict to one environment. A service that names no environment serves them all. */
export function verdictIn(verdict: Verdict, environment: string | undefined): Verdict {
  if (environment === undefined) return verdict;
  const all = verdictsOf(verdict);
  const found = all.find((each) => each.environment === environment) ?? all.find((each) => !each.environment);
  return found ?? { ...notRunning, environment: environment as Environment };
}

/**
 * Returns the verdict on a dependency as its dependent sees it. A service in production needs the dependency there.
 * Any environment can be enough for other services, so they see one that serves, unless they have their own.
 */
export function verdictFor(dependent: Verdict | undefined, dependency: Verdict): Verdict {
  const own = dependent ? verdictsOf(dependent).map(({ environment }) => environment) : [];
  const all = verdictsOf(dependency);
  const shared = all.find(({ environment }) => own.includes(environment));
  const chosen = own.includes('production')
    ? verdictIn(dependency, 'production')
    : (shared ?? all.find(serves) ?? all[0]);
  const others = all.filter(({ environment }) => environment !== chosen?.environment);
  return chosen && others.length > 0 ? { ...chosen, others } : dependency;
}

/** Returns whether a caller finds an instance that works. A state of a later release counts if it needs no attention. */
export function serves({ state, needs_attention }: EnvironmentVerdict): boolean {
  return rowOf(state)?.serves ?? !needs_attention;
}

/**
 * Returns the words that follow "billing is", such as "up", "down in production" or "up in the region us". They name the
 * environment only if the service has another state elsewhere.
 */
export function verdictText({ state, environment, region, others = [] }: Verdict): string {
  const differs = state !== 'up' && environment !== undefined && others.some((each) => each.state !== state);
  const words = `${rowOf(state)?.word ?? state}${differs ? ` in ${environment}` : ''}`;
  if (region === undefined) return words;
  if (state === 'failed_over') return `${words} to the region ${region}`;
  return state === 'draining' ? `${words}, and up in the region ${region}` : `${words} in the region ${region}`;
}

/** Returns a failure in a few words, such as "billing-2 crashed (exit code 7)". The reason is a client's text. */
export function failureText({ kind, instance, reason, refused_from, node }: Failure): string {
  if (node !== undefined) return `${instance} failed with its node ${node}`;
  const what = {
    crash: `crashed (${reason})`,
    check: 'failed a check',
    heartbeats: refused_from ? `has no accepted heartbeat (refused from ${refused_from})` : 'sent no heartbeat',
    source: 'failed in its source',
    restart: 'has not returned from its restart',
  };
  return `${instance} ${what[kind] ?? 'failed'}`;
}

/** Returns whether a failure says more than the counts and the checks that a report shows beside it. */
export function isTelling({ kind, refused_from, node }: Failure): boolean {
  return kind === 'crash' || kind === 'restart' || refused_from !== undefined || node !== undefined;
}

function rowOf(state: string): StateRow | undefined {
  return Object.hasOwn(verdictStates, state) ? verdictStates[state as VerdictState] : undefined;
}
