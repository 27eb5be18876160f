/** The words of a drain that the guard refuses. */

import { formatList } from '../../base/text/formats.ts';
import type { Shortfall, UncountedInstance } from '../../replicated/drains/guard.ts';
import { RegistryError } from '../../replicated/errors.ts';

/** The sentences name fewer instances than the details, so that a person can read them. */
const maxInSentence = 3;

/** Returns the cause of a refusal, such as "billing needs 2 instances that are up, and only billing-3 would remain." */
export function shortfallText(shortfall: Shortfall): string {
  const { service, environment, min_up, not_counting, not_counting_total, running, failing } = shortfall;
  if (running) return `Another run has been restarting ${labelOf(running.id, shortfall)}${sinceText(running.since)}.`;
  const needed = min_up === 1 ? '1 instance that is up' : `${min_up} instances that are up`;
  const place = environment === 'production' ? '' : ` in ${environment}`;
  const named = not_counting.slice(0, maxInSentence);
  const more = not_counting_total - named.length;
  return [
    `${service} needs ${needed}${place}, and ${remaining(shortfall)} would remain.`,
    ...(shortfall.has_workers ? ['All workers of a server leave together.'] : []),
    ...(shortfall.has_earlier_ids ? ['Ids with the same node, address and checks count as one instance.'] : []),
    ...named.map((each) => uncountedText(each, shortfall)),
    ...(more > 0 ? [`${more} more ${more === 1 ? 'instance does' : 'instances do'} not count.`] : []),
    ...(failing
      ? [`${labelOf(failing.id, shortfall)} has been down for less than a minute, so it may still recover.`]
      : []),
  ].join(' ');
}

export function tooFewInstances(shortfall: Shortfall): RegistryError {
  const message = `${shortfallText(shortfall)} ${fixOf(shortfall)}`;
  return new RegistryError('too_few_instances', message, { details: { ...shortfall } });
}

function fixOf({ service, instances, has_workers, impossible, running, failing, retry_in }: Shortfall): string {
  if (running) return `Try again when that run has ended. If it has died, a new run can take over in ${retry_in} s.`;
  if (failing) return `If it stays down, try again in ${retry_in} s.`;
  if (!impossible) return 'Try again when more instances are up.';
  if (has_workers)
    return 'If another server is restarting, try again when it is back. Otherwise start one first, or lower min_up.';
  return `${service} has only ${instances} registered ${instances === 1 ? 'instance' : 'instances'} at the moment. If another instance is restarting, try again when it is back. Otherwise start one first.`;
}

/** Returns the details of the error `too_few_instances`, or `null` for any other error. */
export function shortfallIn(error: unknown): Shortfall | null {
  const isRefusal = error instanceof RegistryError && error.code === 'too_few_instances';
  return isRefusal && error.details ? (error.details as unknown as Shortfall) : null;
}

function remaining(shortfall: Shortfall): string {
  const { counting_total } = shortfall;
  const counting = shortfall.counting.map((id) => labelOf(id, shortfall));
  if (counting_total === 0) return 'none';
  if (counting_total > maxInSentence) return `only ${counting_total}`;
  return `only ${formatList(counting)}`;
}

function uncountedText({ id, why, since }: UncountedInstance, shortfall: Shortfall): string {
  if (why === 'replaced') return `${labelOf(id, shortfall)} has been silent since another instance took its address.`;
  return `${labelOf(id, shortfall)} ${why === 'warning' ? 'has a warning' : `is ${why}`}${sinceText(since)}.`;
}

function sinceText(since: string | undefined): string {
  return since ? ` since ${since.replace(/\.\d+Z$/, 'Z')}` : '';
}

function labelOf(id: string, { labels = {} }: Shortfall): string {
  return (Object.hasOwn(labels, id) && labels[id]) || id;
}
