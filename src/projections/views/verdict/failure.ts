/** Chooses the failure that a verdict names. */

import { leadingNames } from '../../../shared/base/top-n.ts';
import type { Refusals } from '../../../shared/model/causes/refused-heartbeats.ts';
import type { Failure, RecentFailure } from '../../../shared/model/verdict.ts';
import { standingOf } from '../../../shared/replicated/conditions.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { hideSecrets } from '../../../shared/replicated/secrets.ts';
import type { ListedService } from '../../../state/registry/catalog/listed-service.ts';
import { formatTimestamp } from '../../../state/registry/catalog/views.ts';
import { failureOfInstance, namesOf, unhealthySince } from '../../roster/failures.ts';
import type { Vacancy } from '../../roster/roster.ts';
import { removalOf } from '../service-past.ts';
import type { Records } from './index.ts';
import type { Shortage } from './shortage.ts';

const maxRecentFailures = 12;

/** Chooses the newest failure that leaves a vacancy, or else the unhealthy instance with the lowest id, so that all members agree. */
export function failureOf(
  listed: ListedService | undefined,
  shortage: Shortage,
  { history, refusals }: Pick<Records, 'history' | 'refusals'>,
): Failure | undefined {
  const vacancy = shortage.failures.at(-1) ?? shortage.alarming.at(-1);
  const id = vacancy?.of.id ?? leadingNames(shortage.spare, 1)[0] ?? '';
  const instance = listed?.find(id);
  // The output of a removed instance's check says nothing about the next registration of its id.
  const isOutdated = instance && vacancy?.failure?.kind === 'check';
  if (vacancy?.failure && !isOutdated)
    return withRefusal(shownFailure(vacancy.failure), removalOf(vacancy.of, history)?.instance, refusals);
  if (instance && standingOf(instance).hasFailed) return withRefusal(failureOfInstance(instance), instance, refusals);
  return vacancy && absenceOf(vacancy);
}

/** Lists the failures of the crash loops, and then the others. In both groups, the series that has failed last comes first. */
export function listRecentFailures({ loopFailures, otherFailures }: Shortage): RecentFailure[] {
  return [...otherFailures, ...loopFailures]
    .slice(-maxRecentFailures)
    .reverse()
    .map(({ id, atMs }) => ({ instance: id, at: formatTimestamp(Math.round(atMs)) }));
}

/** A stored roster can have the output of a check with a secret in it. */
export function shownFailure(failure: Failure): Failure {
  return failure.reason === undefined ? failure : { ...failure, reason: hideSecrets(failure.reason) };
}

/** Describes a vacancy in which nothing has crashed, and to which nothing has returned either. */
export function absenceOf({ kind, of }: Vacancy): Failure | undefined {
  if (of.fate === 'stopped' && kind !== 'planned') return { kind: of.drain ? 'restart' : 'reboot', ...namesOf(of) };
  return of.fate === 'starting' && kind === 'failure' ? { kind: 'start', ...namesOf(of) } : undefined;
}

function withRefusal(failure: Failure, instance: Instance | undefined, refusals: Refusals | undefined): Failure {
  const refused = failure.kind === 'heartbeats' && instance && refusals?.of(instance, unhealthySince(instance));
  if (!refused) return failure;
  const { node: _node, ...own } = failure;
  return { ...own, refused_from: refused.address };
}
