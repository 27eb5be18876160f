/**
 * Every page shows the registry's verdict on a service through these functions. No page compares the statuses of
 * instances to reach a verdict of its own. The functions are pure, so that tests can compare them with other reports.
 */

import type { Problem } from '../../shared/model/overview.ts';
import {
  countFailing,
  type EnvironmentVerdict,
  presumedOf,
  serves,
  servingOf,
  usualOf,
  type Verdict,
  type VerdictState,
  verdictStates,
  verdictsOf,
  verdictText,
} from '../../shared/model/verdict.ts';
import { isServing } from '../../shared/replicated/conditions.ts';
import { environmentOf } from '../../shared/replicated/drains/guard.ts';
import type { ServiceHealth } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { assumedEnvironment } from '../../shared/replicated/records.ts';
import type { IconName } from './icon-shapes.ts';
import { count } from './words.ts';

export interface ShownVerdict {
  /** The words that follow "billing is". */
  readonly text: string;
  readonly icon: IconName;
  /** The class that colours the words. */
  readonly colour: 'bad' | 'warn' | 'soft' | '';
}

const looks: Readonly<Record<VerdictState, Omit<ShownVerdict, 'text'>>> = {
  down: { icon: 'down', colour: 'bad' },
  missing: { icon: 'missing', colour: 'bad' },
  unknown: { icon: 'unknown', colour: 'warn' },
  draining: { icon: 'degraded', colour: 'warn' },
  failed_over: { icon: 'degraded', colour: 'warn' },
  degraded: { icon: 'degraded', colour: 'warn' },
  flapping: { icon: 'degraded', colour: 'warn' },
  unserved: { icon: 'degraded', colour: 'warn' },
  below_minimum: { icon: 'degraded', colour: 'warn' },
  restart_overdue: { icon: 'degraded', colour: 'warn' },
  failing_calls: { icon: 'degraded', colour: 'warn' },
  presumed: { icon: 'unknown', colour: 'soft' },
  up: { icon: 'up', colour: '' },
  remote: { icon: 'remote', colour: '' },
  stopped: { icon: 'deregistered', colour: 'soft' },
};

export function shownVerdict(verdict: Verdict): ShownVerdict {
  // A member of a later release can report a state that this page does not know.
  const state = verdict.state === 'presumed' && verdict.region ? 'remote' : verdict.state;
  const look = looks[state] ?? looks[verdict.needs_attention ? 'degraded' : 'up'];
  return { ...(failsAllCalls(verdict) ? looks.down : look), text: verdictText(verdict) };
}

/** Returns whether instances serve, but fail nearly all calls of all callers that the registry knows. */
function failsAllCalls(verdict: EnvironmentVerdict): boolean {
  return verdict.failing_calls?.total === true;
}

/** Returns how an instance looks if the verdict lists an alarm from its callers. It is red if the failure is total. */
export function shownCallsOfId(id: string, whole: Verdict | undefined): ShownVerdict | undefined {
  const own = whole && verdictsOf(whole).find(({ failing_calls }) => failing_calls?.instances.includes(id));
  return own && shownAlarm(own);
}

/** The verdict lists only the first ids, but its count can show that each serving instance has an alarm. */
export function shownCalls(instance: InstanceRecord, whole: Verdict | undefined): ShownVerdict | undefined {
  if (!whole || !isServing(instance)) return undefined;
  const own = verdictsOf(whole).find((each) => (each.environment ?? assumedEnvironment) === environmentOf(instance));
  return own && own.serving > 0 && countFailing(own) === own.serving
    ? shownAlarm(own)
    : shownCallsOfId(instance.id, whole);
}

function shownAlarm(verdict: EnvironmentVerdict): ShownVerdict {
  return { ...looks[failsAllCalls(verdict) ? 'down' : 'failing_calls'], text: verdictStates.failing_calls.word };
}

type Judged = { readonly status: ServiceHealth; readonly verdict?: Verdict | undefined };
type JudgedProblem = Pick<Problem, 'instances' | 'verdict'>;
type Counted = Pick<Judged, 'verdict'> & Pick<Problem, 'instances_up'>;

export function verdictWith(state: VerdictState): Verdict {
  return { state, needs_attention: verdictStates[state].needsAttention, serving: 0, failed: 0 };
}

/** Returns the verdict of a service in the catalog or in the graph. The copies from a peer region have only a status. */
export function verdictOfService({ verdict, status }: Judged, problem?: JudgedProblem): Verdict {
  return verdict ?? problem?.verdict ?? verdictWith(status === 'unhealthy' ? 'down' : status);
}

/** Returns how many instances of a service serve. Without a verdict, the number that is up comes closest. */
export function servingCount({ verdict, instances_up }: Counted): number {
  return verdict ? servingOf(verdict) : instances_up;
}

/** Returns the total in a text such as "2 of 3": the usual number of instances, unless more are listed. */
export function usualCount({ verdict, instances }: Pick<Judged, 'verdict'> & Pick<Problem, 'instances'>): number {
  return Math.max(instances, verdict ? usualOf(verdict) : 0);
}

/** Returns how many of the serving instances have an alarm from callers. */
export function failingCount({ verdict }: Pick<Judged, 'verdict'>): number {
  const all = verdict ? verdictsOf(verdict) : [];
  return all.reduce((sum, each) => sum + countFailing(each), 0);
}

/** Returns how many of the serving instances have no alarm. */
export function unalarmedCount(service: Counted): number {
  return servingCount(service) - failingCount(service);
}

/** Returns how many instances the pictures draw as up. A presumed instance is drawn as unknown. */
export function upCount(service: Counted): number {
  return Math.max(0, unalarmedCount(service) - presumedOf(service.verdict));
}

/** Returns a label such as "2 of 3 serving", or "3 of 3 serving, 2 with failing calls". */
export function shareText(service: Counted, all?: number): string {
  const total = all === undefined ? '' : ` of ${count(all)}`;
  const failing = failingCount(service);
  return `${count(servingCount(service))}${total} serving${failing > 0 ? `, ${count(failing)} with failing calls` : ''}`;
}

/** Returns whether callers fail. They still call `unknown` instances, for example after a restart of the cluster. */
export function breaksCallers(verdict: EnvironmentVerdict): boolean {
  return failsAllCalls(verdict) || (verdict.needs_attention && !serves(verdict) && verdict.state !== 'unknown');
}

/** Returns whether a headline names a problem. A dependency without any instance may be a system outside the registry. */
export function isOutage(problem: JudgedProblem): boolean {
  const { verdict } = problem;
  return breaksCallers(verdict) && (verdict.state !== 'missing' || problem.instances > 0);
}

/** Returns whether the callers in an environment get a service from another one: from a preview's base, or because it is shared. */
export function isFromElsewhere(
  { state, environment: own }: EnvironmentVerdict,
  environment: string | undefined,
): boolean {
  return own !== undefined && environment !== undefined && own !== environment && state !== 'stopped';
}

/** Returns the services that a headline names, with their verdict: the worst outage, and the outages with its words. */
export function worstOutages(problems: readonly Problem[]): { readonly services: string[]; readonly text: string } {
  const outages = problems.filter(isOutage).map((each) => [each.service, verdictText(each.verdict)] as const);
  const text = outages[0]?.[1] ?? '';
  return { services: outages.flatMap(([service, words]) => (words === text ? service : [])), text };
}
