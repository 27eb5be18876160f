/** Why an instance is not listed in the environment that it names. The state machine and the host agents share these rules. */

import { isFurther, isPreview } from './environment-names.ts';
import { RegistryError } from './errors.ts';
import type { InstanceKey } from './service.ts';

/** This feature level adds the further environments, such as `staging-qa` and `pr-12-on-staging`. */
export const furtherEnvironmentsLevel = 14;

/** A service runs in at most this many further environments, and keeps at most as many of their rosters. */
export const maxFurtherEnvironments = 100;

export type EnvironmentRefusal = InstanceKey &
  (
    | { readonly cause: 'too-many-environments' }
    /** The instance is a preview's, and an instance outside the previews still needs the id although it is not listed. */
    | { readonly cause: 'reserved-id' }
    /** `listed` is the environment of the listed instance with this id, or `null` if that instance has none. */
    | { readonly cause: 'other-environment'; readonly listed: string | null }
  );

/** Whether a registration takes its id from a preview's instance. A preview must not lock other environments out. */
export function displacesPreview(from: string | undefined, to: string | undefined): boolean {
  return isPreview(from) && !isPreview(to);
}

/**
 * A preview that is deployed from the files of staging has the ids of staging, and must not replace those instances. An
 * instance without an environment can still be given a separate one.
 * @param key the listed instance, whose environment is `from`
 * @param isUpdate whether the listed instance would keep its lease
 */
export function refusalOfMove(
  { name, id }: InstanceKey,
  from: string | undefined,
  to: string | undefined,
  isUpdate = false,
): EnvironmentRefusal | null {
  if (from === to || (!isUpdate && displacesPreview(from, to))) return null;
  const isAllowed = from === undefined ? !isPreview(to) : !isFurther(from) && !isFurther(to);
  return isAllowed ? null : { name, id, cause: 'other-environment', listed: from ?? null };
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
  const place = refusal.listed === null ? 'without an environment' : `in ${refusal.listed}`;
  const alternative = isPreview(wanted) ? '' : ', or deregister the listed one first';
  const message = `Instance '${id}' of service '${name}' is listed ${place}, and cannot move to your environment, because one of the two is a further environment. Give your instance another id${alternative}.`;
  return new RegistryError('validation_error', message, { field: 'id' });
}
