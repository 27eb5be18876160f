/** The rules that the state machine applies to the instances of separate environments and previews. */

import { isFurther } from '../../shared/replicated/environment-names.ts';
import {
  type EnvironmentRefusal,
  maxFurtherEnvironments,
  refusalOfMove,
} from '../../shared/replicated/environment-refusals.ts';
import { type RegistrationHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type { CommandRefusal, RegisterCommand } from '../../shared/replicated/machine.ts';
import { ownerOf } from '../../shared/replicated/owners.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';

/**
 * Without the capability `furtherEnvironments`, no instance has a further environment, so nothing is refused.
 * @param listed the registration that has the id now
 */
export function refusalOfEnvironment(
  command: RegisterCommand,
  listed: Registration | undefined,
  catalog: ReadonlyCatalog,
): CommandRefusal | null {
  const details = (listed && refusalOfListedId(command, listed)) ?? refusalOfOneMore(command.registration, catalog);
  return details && { type: 'refused', code: 'environment_refused', details };
}

function refusalOfListedId(
  { registration, updatesRevision }: RegisterCommand,
  listed: Registration,
): EnvironmentRefusal | null {
  const [from, to] = [listed.metadata.environment, registration.metadata.environment];
  const refusal = refusalOfMove(registration, from, to, updatesRevision !== undefined);
  // A host agent reports a change of its own instance that has already happened, so a refusal would keep a wrong record.
  return refusal && (ownerOf(listed) === 'client' || ownerOf(unpackRegistration(registration)) === 'client')
    ? refusal
    : null;
}

/** Refuses the first instance in a further environment if its service has reached the limit. */
export function refusalOfOneMore(
  { name, id, metadata: { environment } }: RegistrationHeader,
  catalog: ReadonlyCatalog,
): EnvironmentRefusal | null {
  const service = catalog.service(name);
  if (!service || service.furtherEnvironments < maxFurtherEnvironments || environment === undefined) return null;
  return isFurther(environment) && service.sizeIn(environment) === 0
    ? { name, id, cause: 'too-many-environments' }
    : null;
}
