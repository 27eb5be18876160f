/**
 * Reports the crash of a service that was not registered yet. The registry learns of a crash only from the reason of a
 * deregistration, so the instance is registered for a moment.
 */

import type { ManifestClient } from '../../../client/index.ts';
import { noLeaseId } from '../../../client/registration/own-deregistration.ts';
import type { Address } from '../../../consensus/transport/address.ts';
import type { RegistrationBody } from '../../../shared/replicated/records.ts';
import { isRefusedCheck, startingForms } from './starting-checks.ts';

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
  const isUnprobed = (brief.checks ?? []).every(({ type }) => type === 'ttl');
  const [unready = brief] = readyAt && isUnprobed ? startingForms(brief, readyAt) : [];
  const { name, id, lease_id } = await client.registerQuietly(unready).catch((error: unknown) => {
    if (isRefusedCheck(error)) return client.registerQuietly(brief);
    throw error;
  });
  await client.deregister({ name, id, lease_id, reason });
}
