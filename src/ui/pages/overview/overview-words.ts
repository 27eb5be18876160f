import type { Overview, Problem, Silence } from '../../../shared/model/overview.ts';
import { presumedText } from '../../../shared/model/presumptions.ts';
import { breaksCallers } from '../../parts/shown-verdict.ts';
import { count, counted } from '../../parts/words.ts';
import { remarksOf } from '../problem-summary.ts';

/** The rows of so few services hide no other problem, so they keep their details below the line of their silence. */
const fewServices = 3;

/** Returns whether the line of a silence lists a service. */
export function isListedIn({ services }: Silence, service: string): boolean {
  return services.length > fewServices && services.includes(service);
}

/** Returns whether the line of a silence says enough about a service. An outage that breaks others keeps its own row. */
export function isToldBySilence(problem: Problem, { silences = [] }: Pick<Overview, 'silences'>): boolean {
  const { service, verdict, dependents_total } = problem;
  const isNamed = silences.some((silence) => isListedIn(silence, service));
  if (!isNamed || verdict.failure?.kind !== 'heartbeats') return false;
  return breaksCallers(verdict) ? dependents_total === 0 : remarksOf(verdict).length === 0;
}

/** Counts the serving instances of the whole registry. @param isCurrent false if the numbers can be outdated */
export function servingSentence(overview: Overview, isCurrent: boolean): string {
  const { instances, instances_up, instances_serving: serving = instances_up } = overview;
  const [is, are] = isCurrent ? ['is', 'are'] : ['was', 'were'];
  if (instances === 0) return 'No instances are registered.';
  const presumed = overview.instances_presumed;
  if (presumed) return `${count(presumed)} of ${counted(instances, 'instance')} ${presumedText(presumed)}.`;
  if (overview.not_checked)
    return `${count(serving)} of ${counted(instances, 'instance')} ${isCurrent ? 'count' : 'counted'} as serving.`;
  if (serving < instances)
    return `${count(serving)} of ${counted(instances, 'instance')} ${serving === 1 ? is : are} serving.`;
  return instances === 1 ? `The only instance ${is} serving.` : `All ${count(instances)} instances ${are} serving.`;
}
