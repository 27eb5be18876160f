/**
 * The verdict says whether a service is up in an environment (docs/why.md). Members reach it in `projections/views/verdict`, and
 * every report shows it with the words of this file. No report compares the statuses of instances for itself.
 */

import { formatList } from '../base/text/formats.ts';
import { type Phrase, phrase, typed } from '../base/text/phrases.ts';
import { isPreview } from '../replicated/environment-names.ts';
import { membersService } from '../replicated/members-service.ts';
import { standsForNodes } from '../replicated/nodes/nodes.ts';
import { assumedEnvironment, type Environment } from '../replicated/records.ts';
import { notChecked } from './checks/not-checked.ts';
import { sinceRestart } from './presumptions.ts';
import type { EnvironmentVerdict, FailingCalls, Failure, VacancyGroup, Verdict } from './responses/verdict.ts';
import type { Caller } from './selector/caller.ts';
import { isWithin, type Placed, reachOf } from './selector/reach.ts';

export type * from './responses/verdict.ts';

interface StateRow {
  /** What people read. `verdictText` adds the environment and the region. */
  readonly word: string;
  readonly needsAttention: boolean;
  /** True if a caller finds an instance that works, here or in a peer region. */
  readonly serves: boolean;
}

/** The states, with the worst first. */
export const verdictStates = {
  /** No instance serves, and one has failed or never became ready, or the service has a minimum. */
  down: { word: 'down', needsAttention: true, serves: false },
  /** The service has no instance and no recent failure, but another service needs it. */
  missing: { word: 'missing', needsAttention: true, serves: false },
  /** The registry has no current evidence that any instance works, for example because a source is stale. */
  unknown: { word: 'unknown', needsAttention: true, serves: false },
  /** Only draining instances are left. */
  draining: { word: 'draining', needsAttention: true, serves: true },
  /** The local instances have failed, and a peer region serves. */
  failed_over: { word: 'failed over', needsAttention: true, serves: true },
  /** Instances serve, but a failed one is not replaced, or a rollout has left less than half of them. */
  degraded: { word: 'partly down', needsAttention: true, serves: true },
  /** Instances stop and start again and again. */
  flapping: { word: 'flapping', needsAttention: true, serves: true },
  /** Instances serve, but an interface returns none of them, or no candidate can lead. */
  unserved: { word: 'partly served', needsAttention: true, serves: true },
  /** Nothing has failed, but fewer instances serve than the service's `min_up` asks for. */
  below_minimum: { word: 'below its minimum', needsAttention: true, serves: true },
  /** Nothing has failed, but a safe restart has not ended its drain in time. */
  restart_overdue: { word: 'stuck in a restart', needsAttention: true, serves: true },
  /** No instance is lost, but callers report that one fails them, or the service itself reaches no others. */
  failing_calls: { word: 'failing calls', needsAttention: true, serves: true },
  /** The service would be `up` or `remote`, but all instances that serve are only presumed after a restart of the registry. */
  presumed: { word: 'unknown', needsAttention: false, serves: true },
  /** The service has as many serving instances as before, apart from those that were stopped or drained. */
  up: { word: 'up', needsAttention: false, serves: true },
  /** No local instance has failed or serves, and a peer region serves. */
  remote: { word: 'up', needsAttention: false, serves: true },
  /** The last instance stopped cleanly, or there never was one, and no service needs it. */
  stopped: { word: 'not running', needsAttention: false, serves: false },
} as const satisfies Record<string, StateRow>;

export type VerdictState = keyof typeof verdictStates;

/** This many successive failures in 15 minutes are a crash loop, which gives the state `flapping`. */
export const flappingFailures = 3;

export const failureKinds = ['crash', 'check', 'heartbeats', 'source', 'restart', 'reboot', 'start'] as const;

/** A `planned` vacancy raises no alarm. An `awaited` one becomes a `failure` unless an instance serves there in time. */
export const vacancyKinds = ['planned', 'awaited', 'failure'] as const;

export type VacancyKind = (typeof vacancyKinds)[number];

/** What became of the instance of a vacancy, with the words for one instance and for several. */
export const fates = {
  stopped: ['was stopped', 'were stopped'],
  crashed: ['crashed', 'crashed'],
  expired: ['expired', 'expired'],
  unhealthy: ['is unhealthy', 'are unhealthy'],
  drained: ['is drained', 'are drained'],
  unknown: ['has an unknown status', 'have an unknown status'],
  starting: ['is not ready', 'are not ready'],
  /** A person has asked for this place with `expect`, and no instance has taken it. */
  expected: ['is expected and has not registered', 'are expected and have not registered'],
} as const;

export type Fate = keyof typeof fates;

const notRunning = { state: 'stopped', needs_attention: false, serving: 0, failed: 0 } as const;

/** Returns the verdict on each environment of a service. */
export function verdictsOf({ others = [], ...first }: Verdict): readonly EnvironmentVerdict[] {
  return [first, ...others];
}

/** Works like `verdictsOf`, without the previews, which raise no alarm. */
export function verdictsOutsidePreviews(verdict: Verdict): readonly EnvironmentVerdict[] {
  return verdictsOf(verdict).filter(({ environment }) => !isPreview(environment));
}

/** Removes the previews from the other environments of a verdict. */
export function withoutPreviews({ others = [], ...first }: Verdict): Verdict {
  const kept = others.filter(({ environment }) => !isPreview(environment));
  return kept.length > 0 ? { ...first, others: kept } : first;
}

/** Returns what callers report in all environments of a verdict. */
export function failingCallsOf(verdict: Verdict | undefined): readonly FailingCalls[] {
  return verdict ? verdictsOf(verdict).flatMap((each) => each.failing_calls ?? []) : [];
}

/** Returns the environment that the instances of a verdict name themselves. */
export function namedEnvironmentOf({ environment, environment_assumed }: EnvironmentVerdict): Environment | undefined {
  return environment_assumed ? undefined : environment;
}

/** Returns the verdicts on the instances that a caller gets. A verdict stands for its environment, even without instances. */
function reachedVerdicts(verdict: Verdict, caller: Caller): EnvironmentVerdict[] {
  const all = verdictsOf(verdict);
  const placed = all.map((each): Placed => {
    const claimsProduction = (each.environment ?? assumedEnvironment) === assumedEnvironment && !each.unclaimed;
    return { environment: namedEnvironmentOf(each), sharedWith: each.shared_with, claimsProduction };
  });
  const reach = reachOf(caller, placed);
  return all.filter((_each, at) => isWithin(reach, placed[at] as Placed));
}

/** Narrows a verdict to one environment. The result is about the instances that a caller there reaches. */
export function verdictIn(verdict: Verdict, environment: string | undefined): Verdict {
  if (environment === undefined) return verdict;
  const found = bestOf(reachedVerdicts(verdict, environment as Environment));
  if (found) return found;
  // A service that runs only in previews has the verdict of one that has never run, which names no environment.
  const isBlank = (each: EnvironmentVerdict) => each.state === 'stopped' && !each.environment && !each.vacancies;
  const runsNowhere = verdictsOutsidePreviews(verdict).every(isBlank);
  return runsNowhere ? notRunning : { ...notRunning, environment: environment as Environment };
}

const bestOf = (reached: readonly EnvironmentVerdict[]) =>
  reached.find(({ serving }) => serving > 0) ?? reached.find(serves) ?? reached[0];

/**
 * Returns the verdict on a dependency as its dependent sees it. A dependent in several environments gets the view from
 * production, or else from the one that matters most.
 */
export function verdictFor(dependent: Verdict | undefined, dependency: Verdict): Verdict {
  const judged = !dependent ? [] : isPreview(dependent.environment) ? [dependent] : verdictsOutsidePreviews(dependent);
  const own = judged.flatMap((each) => namedEnvironmentOf(each) ?? []);
  const all = verdictsOf(dependency);
  const caller = own.includes('production') ? 'production' : own[0];
  const chosen: EnvironmentVerdict = caller
    ? verdictIn(dependency, caller)
    : (bestOf(reachedVerdicts(dependency, 'plain')) ?? notRunning);
  const others = all.filter(({ environment }) => environment !== chosen.environment);
  return others.length > 0 ? { ...chosen, others } : dependency;
}

/** Returns whether a caller finds an instance that works. A state of a later release counts if it needs no attention. */
export function serves({ state, needs_attention, serving }: EnvironmentVerdict): boolean {
  // A caller that is cut off has this state even without an instance.
  if (state === 'failing_calls') return serving > 0;
  return rowOf(state)?.serves ?? !needs_attention;
}

/** Returns whether only presumed instances serve, even if the service has a worse state than `presumed`. */
export function isOnlyPresumed({ state, serving, presumed }: EnvironmentVerdict): boolean {
  return state === 'presumed' || presumed === serving;
}

/**
 * Returns the words that follow "billing is", such as "up", "down in production" or "up in the region us". They name the
 * environment only if the service has another state elsewhere.
 */
export function verdictText(verdict: Verdict): string {
  const { state, environment = assumedEnvironment, region } = verdict;
  const words = `${rowOf(state)?.word ?? state}${namesEnvironment(verdict) ? ` in ${environment}` : ''}`;
  if (state === 'presumed') {
    const since = region === undefined ? sinceRestart : `in the region ${region} since a registry restarted`;
    return `${words} ${since} (keeps its traffic)`;
  }
  if (region === undefined) return words + remarkOnEvidence(verdict);
  if (state === 'failed_over') return `${words} to the region ${region}`;
  return state === 'draining' ? `${words}, and served by the region ${region}` : `${words} in the region ${region}`;
}

/**
 * Works like `verdictText` for a report that lists several services, and always names an environment other than its own.
 * @param own the environment of the report, which is production for a report on all environments
 */
export function placedVerdictText(verdict: Verdict, own: string = assumedEnvironment): string {
  const { environment = own } = verdict;
  return verdictText(verdict) + (environment === own || namesEnvironment(verdict) ? '' : ` in ${environment}`);
}

/** The word "up" alone would vouch for instances that nothing observes, or that were not observed since a restart. */
function remarkOnEvidence({ state, serving, not_checked, presumed }: EnvironmentVerdict): string {
  const remarks = [
    presumed && `${presumed} of ${serving} unknown ${sinceRestart}`,
    not_checked && (not_checked < serving ? `${not_checked} of ${serving} ${notChecked}` : notChecked),
  ].filter(Boolean);
  return state === 'up' && remarks.length > 0 ? ` (${remarks.join(', ')})` : '';
}

/** Returns whether the words of a verdict are about only one of the service's environments. A preview changes no words on the others. */
export function namesEnvironment({ state, environment, others = [] }: Verdict): boolean {
  const compared = isPreview(environment) ? others : others.filter((each) => !isPreview(each.environment));
  return state !== 'up' && compared.some((each) => each.state !== state);
}

/** Returns a failure in a few words, such as "billing-2 crashed (exit code 7)". The reason is a client's text. */
export function failureText({ kind, instance, label = instance, reason, refused_from, node }: Failure): string {
  if (node !== undefined) return `${label} failed with its node${label === instance ? ` ${node}` : ''}`;
  const what = {
    crash: `crashed (${reason})`,
    check: reason ? `failed a check (${reason})` : 'failed a check',
    heartbeats: refused_from
      ? `has no accepted heartbeat (heartbeats from ${refused_from} were refused, and may be its own)`
      : 'sent no heartbeat',
    source: 'failed in its source',
    restart: 'has not returned from its restart',
    reboot: 'has not returned from the reboot of its host',
    start: 'has not become ready',
  };
  return `${label} ${what[kind] ?? 'failed'}`;
}

/** Returns a phrase such as "3 instances of version 2.0.0 are not ready yet (4 served before)", or `null` if none starts. */
export function startingText({ starting, starting_version, served_before }: EnvironmentVerdict): string | null {
  const before = served_before ? ` (${served_before} served before)` : '';
  if (!starting) return starting_version ? `version ${starting_version} has not become ready${before}` : null;
  const version = starting_version ? ` of version ${starting_version}` : '';
  return `${starting === 1 ? `1 instance${version} is` : `${starting} instances${version} are`} not ready yet${before}`;
}

type ServingCounts = Pick<EnvironmentVerdict, 'serving' | 'served_before' | 'not_checked' | 'presumed'>;

/** Returns a clause such as "1 of 3 instances is serving". The second number is the usual one, and is stated only if it is greater. */
export function servingText({ serving, served_before: usual, not_checked, presumed }: ServingCounts): string {
  if (usual === 1 && serving === 0) return 'its only instance is not serving';
  const instances = (usual ?? serving) === 1 ? 'instance' : 'instances';
  const [one, several] = not_checked || presumed ? ['counts as', 'count as'] : ['is', 'are'];
  return `${serving}${usual ? ` of ${usual}` : ''} ${instances} ${serving === 1 ? one : several} serving`;
}

/** Returns `servingText`, or a clause such as "2 of 3 instances fail calls from shop". It says nothing about other callers. */
export function countClause(counts: ServingCounts & Pick<EnvironmentVerdict, 'failing_calls'>): string {
  const { serving, served_before, failing_calls } = counts;
  const failing = countFailing(counts);
  if (failing === 0) return servingText(counts);
  const names = failing_calls?.callers ?? [];
  const callers = names.length > 3 ? 'several services' : formatList(names, { word: 'or' });
  const words = `${failing === 1 ? 'fails' : 'fail'} calls from ${callers}`;
  if (served_before) return `${servingText(counts)}, and ${failing} ${words}`;
  return serving === 1 ? `its only instance ${words}` : `${failing} of ${serving} instances ${words}`;
}

/** Returns the words that follow "billing is" with the count, such as "partly down: 1 of 3 instances is serving". */
export function stateText(verdict: Verdict): string {
  return `${verdictText(verdict)}${hasCount(verdict) ? `: ${countClause(verdict)}` : ''}`;
}

/** Returns whether the count adds anything to the words of a verdict. */
export function hasCount({ state, serving, served_before = 0 }: EnvironmentVerdict): boolean {
  return serving > 0 || served_before > (state === 'stopped' ? 1 : 0);
}

/** Returns a clause such as "web-2 crashed" or "4 were stopped". @param noun is put before the name, or after the number */
export function vacancyText({ fate, count, instance, label = instance }: VacancyGroup, noun?: string): string {
  const [one, several] = Object.hasOwn(fates, fate) ? fates[fate] : ['does not serve', 'do not serve'];
  const subject = count === 1 && label ? [noun, label] : [count, noun && count > 1 ? `${noun}s` : noun];
  return `${subject.filter(Boolean).join(' ')} ${count === 1 ? one : several}`;
}

/** Returns a phrase such as "1 of 6 instances is serving: 4 were stopped, and web-2 crashed", or `null` if none lacks. */
export function countText(verdict: EnvironmentVerdict): string | null {
  const { served_before, vacancies } = verdict;
  if (!served_before || !vacancies) return null;
  const parts = [...new Set(vacancies.map(({ fate }) => fate))].map((fate) => {
    const groups = vacancies.filter((group) => group.fate === fate);
    return vacancyText({ ...(groups[0] as VacancyGroup), count: groups.reduce((sum, group) => sum + group.count, 0) });
  });
  const last = parts.length > 1 ? `, and ${parts.pop()}` : '';
  return `${servingText(verdict)}${parts.length > 0 ? ': ' : ''}${parts.join(', ')}${last}`;
}

/** Returns how many serving instances have an alarm from callers. They may well answer other callers. */
export function countFailing({
  serving,
  failing_calls,
}: Pick<EnvironmentVerdict, 'serving' | 'failing_calls'>): number {
  return Math.min(serving, failing_calls?.instances_total ?? failing_calls?.instances.length ?? 0);
}

/**
 * Returns the sentence that says how a person can settle an alarm or a vanished service, or `null` if `expect` cannot.
 * Reports show it only where the facts of the service have it.
 */
export function expectAdvice(
  service: string,
  { ends_with_expect, vanished, needs_attention, serving, environment }: EnvironmentVerdict,
): Phrase | null {
  if (needs_attention ? !ends_with_expect : !vanished) return null;
  if (service === membersService || standsForNodes(service)) return null;
  const flag = environment && environment !== assumedEnvironment ? ` --environment ${environment}` : '';
  const condition =
    serving === 0 ? `${service} is retired` : `${serving === 1 ? '1 instance is' : `${serving} instances are`} enough`;
  return phrase`If ${condition}, run ${typed('command', `chora-manifest expect ${service} ${serving}${flag}`)}.`;
}

/** Returns how many instances usually serve in all environments of a verdict. */
export function usualOf(verdict: Verdict): number {
  return verdictsOf(verdict).reduce((sum, { serving, served_before = serving }) => sum + served_before, 0);
}

/** Returns the number of serving instances in all environments of a verdict. */
export function servingOf(verdict: Verdict): number {
  return verdictsOf(verdict).reduce((sum, { serving }) => sum + serving, 0);
}

/** Returns how many of the serving instances in all environments of a verdict are only presumed. */
export function presumedOf(verdict: Verdict | undefined): number {
  return verdict ? verdictsOf(verdict).reduce((sum, { presumed = 0 }) => sum + presumed, 0) : 0;
}

function rowOf(state: string): StateRow | undefined {
  return Object.hasOwn(verdictStates, state) ? verdictStates[state as VerdictState] : undefined;
}
