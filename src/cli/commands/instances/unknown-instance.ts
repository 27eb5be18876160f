/** An id from Consul's API has a hash that its user does not know, so the error for an unknown id names the listed ones. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import { formatList } from '../../../shared/base/text/formats.ts';
import { hasCode } from '../../drain/target.ts';
import { CommandError, exitCodes } from '../../terminal/exit-codes.ts';

/** An error message lists at most this many instance ids. */
const maxNamedIds = 5;

/** Throws the error of a change to an instance of the service `name`, with a hint if the registry lacks that instance. */
export async function throwWithListedIds(error: unknown, client: ManifestClient, name: string): Promise<never> {
  if (!hasCode(error, 'service_not_found')) throw error;
  // The hint is optional, so a failed read must not replace the error.
  const hint = await idsHint(client, name).catch(() => null);
  throw new CommandError(`${error.message} [${error.code}]`, exitCodes.notFound, hint);
}

async function idsHint(client: ManifestClient, name: string): Promise<string> {
  const ids = (await client.getInstances(name)).map(({ id }) => id);
  if (ids.length === 0)
    return `no instance of ${name} is registered; run "chora-manifest services" to see all services`;
  return `the instances of ${name} are ${formatList(ids, { most: maxNamedIds })}`;
}
