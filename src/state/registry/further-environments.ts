/** The rules that the state machine applies to the instances of separate environments and previews. */

import { isFurther } from '../../shared/replicated/environment-names.ts';
import {
  type EnvironmentRefusal,
  maxFurtherEnvironments,
  refusalOfMove,
} from '../../shared/replicated/environment-refusals.ts';
import type { CommandRefusal, RegisterCommand } from '../../shared/replicated/machine.ts';
import { ownerOf } from '../../shared/replicated/owners.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';

/** Without the capability `furtherEnvironments`, no instance has a further environment, so nothing is refused. */
export function refusalOfEnvironment(command: RegisterCommand, catalog: ReadonlyCatalog): CommandRefusal | null {
  const details = refusalOfListedId(command, catalog) ?? refusalOfOneMore(command.registration, catalog);
  return details && { type: 'refused', code: 'environment_refused', details };
}

function refusalOfListedId(
  { registration, updatesRevision }: RegisterCommand,
  catalog: ReadonlyCatalog,
): EnvironmentRefusal | null {
  const { name, id, metadata } = registration;
  const header = catalog.headerOf(name, id)?.registration;
  const refusal =
    header &&
    refusalOfMove(registration, header.metadata.environment, metadata.environment, updatesRevision !== undefined);
  if (!refusal) return null;
  // A host agent reports a change of its own instance that has already happened, so a refusal would keep a wrong record.
  const listed = catalog.registrationOf(name, id);
  return listed && ownerOf(listed) !== 'client' && ownerOf(registration) !== 'client' ? null : refusal;
}

/** Refuses the first instance in a further environment if its service has reached the limit. */
export function refusalOfOneMore(
  { name, id, metadata: { environment } }: Registration,
  catalog: ReadonlyCatalog,
): EnvironmentRefusal | null {
  const service = catalog.service(name);
  if (!service || service.furtherEnvironments < maxFurtherEnvironments || environment === undefined) return null;
  return isFurther(environment) && service.sizeIn(environment) === 0
    ? { name, id, cause: 'too-many-environments' }
    : null;
}
