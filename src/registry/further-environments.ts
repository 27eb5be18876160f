/** The rules that the state machine applies to the instances of separate environments and previews. */

import { isFurther, isPreview } from '../model/environment-names.ts';
import { type EnvironmentRefusal, maxFurtherEnvironments } from '../model/environment-refusals.ts';
import type { CommandRefusal, RegisterCommand } from '../model/machine.ts';
import { ownerOf } from '../model/owners.ts';
import type { Registration } from '../model/records.ts';
import type { ReadonlyCatalog } from './catalog/catalog.ts';

/** Below `furtherEnvironmentsLevel`, no instance has a further environment, so nothing is refused. */
export function refusalOfEnvironment(
  { registration }: RegisterCommand,
  catalog: ReadonlyCatalog,
): CommandRefusal | null {
  const details = refusalOfMove(registration, catalog) ?? refusalOfOneMore(registration, catalog);
  return details && { type: 'refused', code: 'environment_refused', details };
}

/**
 * A preview that is deployed from the files of staging has the ids of staging, and must not replace those instances. An
 * instance without an environment can still be given a separate one.
 */
function refusalOfMove(registration: Registration, catalog: ReadonlyCatalog): EnvironmentRefusal | null {
  const { name, id, metadata } = registration;
  const listed = catalog.headerOf(name, id)?.registration;
  const [from, to] = [listed?.metadata.environment, metadata.environment];
  if (!listed || from === to) return null;
  const isAllowed = from === undefined ? !isPreview(to) : !isFurther(from) && !isFurther(to);
  // A host agent, like a source, reports a change that has already happened, so a refusal would keep a wrong record.
  return isAllowed || ownerOf(registration) !== 'client'
    ? null
    : { name, id, cause: 'other-environment', listed: from ?? null };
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
