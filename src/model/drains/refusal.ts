/** The words of a drain that the guard refuses. */

import { RegistryError } from '../errors.ts';
import type { Shortfall, UncountedInstance } from './guard.ts';

/** The sentences name fewer instances than the details, so that a person can read them. */
const maxInSentence = 3;

/** Returns the cause of a refusal, such as "billing needs 2 instances that are up, and only billing-3 would remain." */
export function shortfallText(shortfall: Shortfall): string {
  const { service, environment, min_up, not_counting, not_counting_total } = shortfall;
  const needed = min_up === 1 ? '1 instance that is up' : `${min_up} instances that are up`;
  const place = environment === 'production' ? '' : ` in ${environment}`;
  const named = not_counting.slice(0, maxInSentence);
  const more = not_counting_total - named.length;
  return [
    `${service} needs ${needed}${place}, and ${remaining(shortfall)} would remain.`,
    ...named.map(uncountedText),
    ...(more > 0 ? [`${more} more ${more === 1 ? 'instance does' : 'instances do'} not count.`] : []),
  ].join(' ');
}

export function tooFewInstances(shortfall: Shortfall): RegistryError {
  const { service, instances, impossible } = shortfall;
  const fix = impossible
    ? `${service} has only ${instances} ${instances === 1 ? 'instance' : 'instances'}, so this drain cannot succeed until another one registers. If an instance is restarting, wait for it or repair it. Otherwise add an instance or lower min_up.`
    : 'Try again when more instances are up.';
  return new RegistryError('too_few_instances', `${shortfallText(shortfall)} ${fix}`, { details: { ...shortfall } });
}

/** Returns the details of the error `too_few_instances`, or `null` for any other error. */
export function shortfallIn(error: unknown): Shortfall | null {
  const isRefusal = error instanceof RegistryError && error.code === 'too_few_instances';
  return isRefusal && error.details ? (error.details as unknown as Shortfall) : null;
}

function remaining({ counting, counting_total }: Shortfall): string {
  if (counting_total === 0) return 'none';
  if (counting_total > maxInSentence) return `only ${counting_total}`;
  const first = counting.slice(0, -1).join(', ');
  return `only ${first && `${first} and `}${counting.at(-1)}`;
}

function uncountedText({ id, why, since }: UncountedInstance): string {
  return `${id} ${why === 'warning' ? 'has a warning' : `is ${why}`}${since ? ` since ${since.replace(/\.\d+Z$/, 'Z')}` : ''}.`;
}
