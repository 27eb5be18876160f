/** Applies the limit of a limited reader to its requests. `replicated/access/read-limits.ts` says what it may see. */

import { covers, type ReadLimit } from '../../replicated/access/read-limits.ts';
import { RegistryError } from '../../replicated/errors.ts';
import { standsForNodes } from '../../replicated/nodes/nodes.ts';
import type { IdentityRecord } from './token-service.ts';

/**
 * Returns the part of a limit that concerns one service. Readers that see the same instances of the service get equal
 * results, and so can share a cached response.
 */
export function limitWithin(limit: ReadLimit, service: string): ReadLimit {
  const services = [service];
  const grants = limit.grants
    .filter((grant) => covers(grant, service))
    .map(({ environments }) => ({ services, ...(environments && { environments }) }));
  return standsForNodes(service) ? { ...limit, grants } : { grants };
}

/** The value of `details.required` in the error for a read beyond a limit. */
export const allServices = 'all_services';

/** Whether the registry has refused a read because the token is a limited reader. */
export function isBeyondReadLimit(error: unknown): boolean {
  return error instanceof RegistryError && error.details?.required === allServices;
}

/** Lets a caller do without a report that its token may not read. Pass this function to `catch`. */
export function unlessBeyondReadLimit(error: unknown): undefined {
  if (!isBeyondReadLimit(error)) throw error;
}

/** The error says nothing about the instance, not even its id, because the request may have named only its node. */
export function hiddenInstance({ name }: Pick<IdentityRecord, 'name'>): RegistryError {
  return new RegistryError(
    'forbidden',
    `The request concerns an instance that the token "${name}" may neither read nor change. Use another token, or give your own service and its checks other ids.`,
  );
}
