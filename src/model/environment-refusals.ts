/** Why the state machine does not list an instance in the environment that it names (`registry/further-environments.ts`). */

import { RegistryError } from './errors.ts';
import type { InstanceKey } from './service.ts';

/** A service runs in at most this many further environments, and keeps at most as many of their rosters. */
export const maxFurtherEnvironments = 100;

export type EnvironmentRefusal = InstanceKey &
  (
    | { readonly cause: 'too-many-environments' }
    /** `listed` is the environment of the listed instance with this id, or `null` if that instance has none. */
    | { readonly cause: 'other-environment'; readonly listed: string | null }
  );

export function environmentRefusalError(refusal: EnvironmentRefusal): RegistryError {
  const { name, id } = refusal;
  if (refusal.cause === 'too-many-environments') {
    const message = `The service '${name}' already runs in ${maxFurtherEnvironments} further environments, which is the limit. End one that is no longer needed, for example with "chora-manifest deregister --environment NAME --all".`;
    return new RegistryError('rate_limit_exceeded', message, { retryAfterSeconds: 10 });
  }
  const place = refusal.listed === null ? 'without an environment' : `in ${refusal.listed}`;
  const message = `Instance '${id}' of service '${name}' is listed ${place}, and an id cannot move into or out of a further environment. Give your instance another id, or deregister the listed one first.`;
  return new RegistryError('validation_error', message, { field: 'id' });
}
