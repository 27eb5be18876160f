import { completeTtl, defaultTtlPolicy } from '../../shared/model/lease-times.ts';
import { parseRegistration } from '../../shared/model/validation/instance-requests.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { maxTtlSeconds } from '../../shared/replicated/records.ts';
import { readRegistrationBody } from '../../shared/replicated/validation/validation.ts';

const widestPolicy = { ...defaultTtlPolicy, minimumSeconds: 0, maximumSeconds: maxTtlSeconds };

/**
 * Validates a registration locally, and refuses only what every cluster would refuse, whatever its configuration.
 * @returns the registration with its defaults, but without `ttl`, whose defaults depend on the cluster
 * @throws RegistryError that names the invalid field
 */
export function validRegistration(input: unknown): Omit<Registration, 'ttl'> {
  const { ttl = {}, ...body } = readRegistrationBody(input);
  if (ttl.heartbeat_interval && ttl.unhealthy_after && ttl.remove_after) completeTtl(ttl, widestPolicy);
  return parseRegistration(body, defaultTtlPolicy, (name) => name);
}
