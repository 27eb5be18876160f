import { completeTtl, defaultTtlPolicy, longestTtlSeconds } from '../../model/lease-times.ts';
import type { Registration } from '../../model/records.ts';
import { parseRegistration, parseRegistrationBody } from '../../model/validation/validation.ts';

const widestPolicy = { ...defaultTtlPolicy, minimumSeconds: 0, maximumSeconds: longestTtlSeconds };

/**
 * Finds the mistakes that every cluster would reject.
 * @returns the registration as a member completes it, except for the lease times: their defaults are the cluster's
 * @throws RegistryError with the field
 */
export function validRegistration(input: unknown): Omit<Registration, 'ttl'> {
  const { ttl = {}, ...body } = parseRegistrationBody(input);
  if (ttl.heartbeat_interval && ttl.unhealthy_after && ttl.remove_after) completeTtl(ttl, widestPolicy);
  return parseRegistration(body, defaultTtlPolicy, (name) => name);
}
