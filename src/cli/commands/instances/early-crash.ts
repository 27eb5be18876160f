/**
 * Reports the crash of a service that was not registered yet. The registry learns of a crash only from the reason of a
 * deregistration, so the instance is registered for a moment.
 */

import type { ManifestClient } from '../../../client/index.ts';
import { noLeaseId } from '../../../client/registration/own-deregistration.ts';
import { type Address, formatAddress } from '../../../consensus/transport/address.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { RegistrationBody } from '../../../shared/replicated/records.ts';

/** @throws RegistryError, with the code `lease_mismatch` if another process is listed under the id */
export async function reportEarlyCrash(
  client: ManifestClient,
  registration: RegistrationBody,
  readyAt: Address | null,
  reason: string,
): Promise<void> {
  const { candidate: _candidate, confirms_handover: _handover, permanent: _permanent, ...rest } = registration;
  // With the oldest lease id, the registration replaces no listed instance.
  const brief = { ...rest, lease_id: noLeaseId };
  const { name, id, lease_id } = await client
    .registerQuietly(withoutReadiness(brief, readyAt))
    .catch((error: unknown) => {
      // The members may not be allowed to probe the address.
      if (error instanceof RegistryError && error.field?.startsWith('checks')) return client.registerQuietly(brief);
      throw error;
    });
  await client.deregister({ name, id, lease_id, reason });
}

/** An instance does not serve, and counts for no minimum, until its probed checks have passed. */
function withoutReadiness(registration: RegistrationBody, readyAt: Address | null): RegistrationBody {
  if (!readyAt || registration.checks?.some(({ type }) => type !== 'ttl')) return registration;
  // The `ttl` check lets the instance expire if its deregistration is lost.
  return { ...registration, checks: [{ type: 'tcp', target: formatAddress(readyAt) }, { type: 'ttl' }] };
}
