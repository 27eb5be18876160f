/**
 * Environments are often deployed from the same files, and so have the same ids. These rules keep a registration outside
 * production from replacing the instance of another environment, and let production take its id back. The state machine applies
 * them, and the command line uses them to predict a refusal.
 */

import { addressOf } from './drains/addresses.ts';
import { isPreview, isStandard } from './environment-names.ts';
import { type EnvironmentRefusal, refusalOfMove } from './environment-refusals.ts';
import type { RegistrationHeader } from './instance-header.ts';
import type { InstanceKey } from './queries/catalog-queries.ts';
import { assumedEnvironment, type Registration } from './records.ts';
import { shownInterfaces } from './secrets.ts';
import { sortedJson } from './validation/json-values.ts';

/** The fields of a registration or a record that show where an instance runs. */
export type IdHolder = Pick<Registration, 'interfaces' | 'metadata' | 'permanent' | 'compat'>;

const wildcard = /^(0\.0\.0\.0|\[::\]):/;

type Labelled = Pick<RegistrationHeader, 'metadata'>;

const environmentOf = ({ metadata }: Labelled): string => metadata.environment ?? assumedEnvironment;

/** Whether a registration may be refused the id of a listed instance. Previews have stricter rules of their own. */
export function needsFreeId(wanted: Labelled): boolean {
  return environmentOf(wanted) !== 'production' && !isPreview(environmentOf(wanted));
}

/** Whether a registration would take the id of an instance that it must not replace. */
export function takesForeignId(wanted: IdHolder & InstanceKey, listed: IdHolder): boolean {
  const [from, to] = [listed.metadata.environment, wanted.metadata.environment];
  // A preview yields its id, and `refusalOfMove` refuses the other moves of further environments at any address.
  if (!needsFreeId(wanted) || from === to || isPreview(from) || refusalOfMove(wanted, from, to)) return false;
  return !isSameInstance(wanted, listed);
}

/** Whether production's registration meets an instance of staging or development, which got the id while it was free. */
export function takesIdBack(wanted: IdHolder, listed: IdHolder): boolean {
  const from = environmentOf(listed);
  const isOfOthers = isStandard(from) && from !== 'production';
  return environmentOf(wanted) === 'production' && isOfOthers && !isSameInstance(wanted, listed);
}

/** In Consul's API, an id belongs to one machine, which may give its service another address. */
function isSameInstance(wanted: IdHolder, listed: IdHolder): boolean {
  if (wanted.compat && listed.compat) return wanted.compat.consul.agent === listed.compat.consul.agent;
  const address = addressOf(wanted);
  if (address !== undefined && !wildcard.test(address)) return address === addressOf(listed);
  // A wildcard or a missing address is the same on all machines. It identifies only an instance that has no process.
  const [own, other] = [wanted, listed].map(({ interfaces }) => sortedJson(shownInterfaces(interfaces)));
  return listed.permanent === true && own === other;
}

export function takenIdOf({ name, id }: InstanceKey, listed: IdHolder): EnvironmentRefusal {
  return { name, id, cause: 'taken-id', listed: listed.metadata.environment ?? null };
}
