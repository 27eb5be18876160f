/** Words the errors for the refusals that concern environments. The state machine returns them without a text. */

import { formatList } from '../base/text/formats.ts';
import type { Crossing } from '../replicated/access/environments.ts';
import { isPreview } from '../replicated/environment-names.ts';
import { type EnvironmentRefusal, maxFurtherEnvironments } from '../replicated/environment-refusals.ts';
import { RegistryError } from '../replicated/errors.ts';
import type { InstanceKey } from '../replicated/queries/catalog-queries.ts';
import { type IdHolder, takenIdOf } from '../replicated/taken-ids.ts';

/** @param field where the caller's API sets the environment */
export function outsideEnvironments(
  { name, id }: InstanceKey,
  { side, environment }: Crossing,
  environments: readonly string[],
  field = 'metadata.environment',
): RegistryError {
  const allowed = formatList(environments, { word: 'or' }) || 'no environment';
  const limit = `This token may change only instances in ${allowed}`;
  const instance = `instance '${id}' of service '${name}'`;
  const place = environment === null ? 'have no environment' : `be in ${environment}`;
  const otherToken = `a token ${environment === null ? 'that is not limited to environments' : `for ${environment}`}`;
  if (side === 'after') {
    const message = `${limit}, and ${instance} would ${place}. Set ${field} to ${allowed}, or use ${otherToken}.`;
    return new RegistryError('forbidden', message, { field });
  }
  const state = environment === null ? 'has no environment' : `is in ${environment}`;
  return new RegistryError(
    'forbidden',
    `${limit}, and ${instance} ${state}. Use ${otherToken}, or give your own instance another id.`,
  );
}

/** @param wanted the environment of the refused registration. A preview gets no advice to remove the instance of others. */
export function environmentRefusalError(refusal: EnvironmentRefusal, wanted: string | undefined): RegistryError {
  const { name, id } = refusal;
  if (refusal.cause === 'too-many-environments') {
    const message = `The service '${name}' already runs in ${maxFurtherEnvironments} further environments, which is the limit. End one that is no longer needed, for example with "chora-manifest deregister --environment NAME --all".`;
    return new RegistryError('rate_limit_exceeded', message, { retryAfterSeconds: 10 });
  }
  if (refusal.cause === 'reserved-id') {
    const message = `The id '${id}' of service '${name}' is reserved for an instance outside the previews, for example during its restart. Give the preview's instance another id.`;
    return new RegistryError('validation_error', message, { field: 'id' });
  }
  if (refusal.cause === 'taken-id') {
    // Members of release 0.9.0 recognise this error of a leader by its last sentence.
    const message = `Instance '${id}' of service '${name}' is listed in ${refusal.listed ?? 'production (it has no environment)'}. A registration in ${wanted} can replace it only from the same address, which must not be a wildcard. Give your instance another id, or deregister the listed one first.`;
    return new RegistryError('validation_error', message, { field: 'id' });
  }
  const place = refusal.listed === null ? 'without an environment' : `in ${refusal.listed}`;
  // A program can be in a preview without having named it, because of MANIFEST_ENVIRONMENT.
  const target = isPreview(wanted) ? `the preview ${wanted}` : 'your environment';
  const alternative = isPreview(wanted) ? '' : ', or deregister the listed one first';
  const message = `Instance '${id}' of service '${name}' is listed ${place}, and cannot move to ${target}, because one of the two is a further environment. Give your instance another id${alternative}.`;
  return new RegistryError('validation_error', message, { field: 'id' });
}

/** Returns the error that the registry gives a registration for which `takesForeignId` holds. */
export function takenIdError(wanted: IdHolder & InstanceKey, listed: IdHolder): RegistryError {
  return environmentRefusalError(takenIdOf(wanted, listed), wanted.metadata.environment);
}
