/** A preview keeps its claim on a service after a crash. Its clean-up ends those claims, so that its name can be used again. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import { unlessBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { hasCode } from '../../drain/target.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { printable } from '../../terminal/output.ts';

/** Ends the claims of a preview on all services that the token may change. */
export async function endClaims(client: ManifestClient, preview: Environment, io: CommandIo): Promise<void> {
  const { claimed, former } = await findClaims(client, preview);
  for (const name of new Set([...claimed, ...former])) {
    try {
      await client.expect({ name, environment: preview, count: 0 });
    } catch (error) {
      if (!(error instanceof RegistryError) || error.retryable) throw error;
      // A former service has no claim after a clean stop, so its refusal is not worth a warning.
      if (claimed.includes(name))
        io.writeError(`warning: ${preview} still claims ${name}. ${printable(error.message)}\n`);
    }
  }
}

/** The graph has all claims of a preview. A token that may not read reports finds them in the records and the history. */
async function findClaims(
  client: ManifestClient,
  preview: Environment,
): Promise<Record<'claimed' | 'former', readonly string[]>> {
  const graph = await client.dependencies().catch(unlessBeyondReadLimit);
  if (graph) {
    const services = graph.previews?.find(({ environment }) => environment === preview)?.services ?? [];
    return { claimed: services.map(({ name }) => name), former: [] };
  }
  const records = await client.list({ include_environment: preview });
  const claimed = records.flatMap(({ name, claims }) => (claims?.includes(preview) ? name : []));
  return { claimed, former: await formerServicesOf(client, preview) };
}

/** A service without an instance in any environment has no record that could show a claim. */
async function formerServicesOf(client: ManifestClient, environment: Environment): Promise<readonly string[]> {
  try {
    const { changes } = await client.history({ environment, types: ['deregistered', 'expired'], limit: 1_000 });
    return changes.map(({ record }) => record.name);
  } catch (error) {
    if (hasCode(error, 'forbidden')) return [];
    throw error;
  }
}
