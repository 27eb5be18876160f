/** A preview keeps the name of a service after a crash. Its clean-up releases those names, so that the preview can be used again. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import { unlessBeyondReadLimit } from '../../../shared/model/access/limited-reads.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { hasCode } from '../../drain/target.ts';
import type { CommandIo } from '../../terminal/command-io.ts';
import { printable } from '../../terminal/output.ts';

/** Releases the names that a preview keeps, for all services that the token may change. */
export async function releaseNames(client: ManifestClient, preview: Environment, io: CommandIo): Promise<void> {
  const { kept, former } = await findKeptNames(client, preview);
  for (const name of new Set([...kept, ...former])) {
    try {
      await client.expect({ name, environment: preview, count: 0 });
    } catch (error) {
      if (!(error instanceof RegistryError) || error.retryable) throw error;
      // A preview keeps no name after a clean stop, so its refusal is not worth a warning.
      if (kept.includes(name))
        io.writeError(`warning: ${preview} still keeps the name ${name}. ${printable(error.message)}\n`);
    }
  }
}

/** The graph has all names that a preview keeps. A token that may not read reports finds them in the records and the history. */
async function findKeptNames(
  client: ManifestClient,
  preview: Environment,
): Promise<Record<'kept' | 'former', readonly string[]>> {
  const graph = await client.dependencies().catch(unlessBeyondReadLimit);
  if (graph) {
    const services = graph.previews?.find(({ environment }) => environment === preview)?.services ?? [];
    return { kept: services.map(({ name }) => name), former: [] };
  }
  const records = await client.list({ include_environment: preview });
  const kept = records.flatMap(({ name, claims }) => (claims?.includes(preview) ? name : []));
  return { kept, former: await formerServicesOf(client, preview) };
}

/** A service without an instance in any environment has no record that could show a kept name. */
async function formerServicesOf(client: ManifestClient, environment: Environment): Promise<readonly string[]> {
  try {
    const { changes } = await client.history({ environment, types: ['deregistered', 'expired'], limit: 1_000 });
    return changes.map(({ record }) => record.name);
  } catch (error) {
    if (hasCode(error, 'forbidden')) return [];
    throw error;
  }
}
