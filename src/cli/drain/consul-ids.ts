/** An instance from Consul's API has a hash in its id, but its users know only the id of their file or program. */

import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import { type ConnectionFlags, membersIn } from '../options/connection-options.ts';
import { type DrainClient, isTemporary } from './target.ts';

/**
 * Returns the instance that the user means. If the service has no instance with this id, the id can be one of Consul's.
 * Such ids repeat on other machines, so only the instance of the calling machine is meant, even if it is not listed now.
 * @throws RegistryError if the registry is temporarily unavailable
 */
export async function meantInstance(
  client: DrainClient,
  key: InstanceKey,
  flags: ConnectionFlags,
): Promise<InstanceKey> {
  const { name } = key;
  try {
    const listed = new Set((await client.getInstances(name)).map(({ id }) => id));
    if (listed.has(key.id)) return key;
    const id = await idOnThisMachine(key, flags);
    if (id === null) return key;
    const isKnown =
      listed.has(id) || (await client.history({ services: [name], instance_id: id, limit: 1 })).changes[0];
    return isKnown ? { name, id } : key;
  } catch (error) {
    if (isTemporary(error)) throw error;
    // The drain fails for the same cause, such as an invalid name or token, and reports it in its own terms.
    return key;
  }
}

async function idOnThisMachine({ name, id }: InstanceKey, flags: ConnectionFlags): Promise<string | null> {
  const [{ agentSelf, consulApiOfMembers }, { parseService }, { toRegistration }] = await Promise.all([
    import('../consul/connect.ts'),
    import('../../shared/consul/definitions.ts'),
    import('../../shared/consul/mapping.ts'),
  ]);
  const api = await consulApiOfMembers([...membersIn(flags).keys()], flags);
  const self = await api.read('/v1/agent/self', agentSelf);
  return (
    self && toRegistration(parseService({ ID: id, Name: name }, self.Manifest.Agent, self.Manifest.Address)).body.id
  );
}
