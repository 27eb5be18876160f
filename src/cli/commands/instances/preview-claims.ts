/** A preview keeps its claim on a service after a crash. Its clean-up ends those claims, so that its name can be used again. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { hasCode } from '../../drain/target.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { printable } from '../../terminal/output.ts';

/** Ends the claims of a preview on all services that the token may change. */
export async function endClaims(client: ManifestClient, preview: Environment, io: CommandIo): Promise<void> {
  const records = await client.list({ include_environment: preview });
  const claimed = new Set(records.flatMap(({ name, claims }) => (claims?.includes(preview) ? name : [])));
  for (const name of new Set([...claimed, ...(await formerServicesOf(client, preview))])) {
    try {
      await client.expect({ name, environment: preview, count: 0 });
    } catch (error) {
      if (!(error instanceof RegistryError) || error.retryable) throw error;
      // A former service has no claim after a clean stop, so its refusal is not worth a warning.
      if (claimed.has(name)) io.writeError(`warning: ${preview} still claims ${name}. ${printable(error.message)}\n`);
    }
  }
}

/** Only records show a claim, so the history must name the services that have no instance in any environment. */
async function formerServicesOf(client: ManifestClient, environment: Environment): Promise<readonly string[]> {
  try {
    const { changes } = await client.history({ environment, types: ['deregistered', 'expired'], limit: 1_000 });
    return changes.map(({ record }) => record.name);
  } catch (error) {
    if (hasCode(error, 'forbidden')) return [];
    throw error;
  }
}
