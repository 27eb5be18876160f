/** Reads what the drain of a node must know, without reading the rest of a large registry. */

import type { ReadRequestOptions } from '../../client/manifest-client.ts';
import { unlessBeyondReadLimit } from '../../shared/model/access/limited-reads.ts';
import { maxSearchLimit, maxServices } from '../../shared/model/queries/query-parameters.ts';
import { agentService, isNodeInstance, nodeKey, nodeNameOf } from '../../shared/replicated/nodes/nodes.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { type DrainClient, hasCode } from './target.ts';

/** Returns the instance that stands for a node, if the token sees it. Letter case is ignored. */
export async function findNode(
  client: Pick<DrainClient, 'list'>,
  node: string,
  options?: ReadRequestOptions,
): Promise<InstanceRecord | undefined> {
  const isWanted = (each: InstanceRecord) =>
    isNodeInstance(each) && nodeNameOf(each)?.toLowerCase() === node.toLowerCase();
  const exact = (await client.list({ metadata: { [nodeKey]: node } }, options)).find(isWanted);
  return exact ?? (await listNodes(client, options)).find(isWanted);
}

/** Returns the instances that stand for the nodes that the token sees. */
export async function listNodes(
  client: Pick<DrainClient, 'list'>,
  options?: ReadRequestOptions,
): Promise<readonly InstanceRecord[]> {
  const nodes = await client.list({ services: [agentService] }, options).catch((error: unknown) => {
    // The token of a node may read its own node, but not the service of all nodes.
    if (hasCode(error, 'forbidden')) return client.list({}, options);
    throw error;
  });
  return nodes.filter(isNodeInstance);
}

/** Returns all instances of each service that has an address at one of the hosts. The list can have further services. */
export async function listServicesAt(
  client: DrainClient,
  hosts: readonly string[],
): Promise<readonly InstanceRecord[]> {
  const services: string[] = [];
  for (const host of hosts) {
    const hits = await client.search(host, maxSearchLimit).catch(unlessBeyondReadLimit);
    // A full result may lack a service.
    if (!hits || hits.length === maxSearchLimit) return client.list();
    services.push(...hits.flatMap(({ kind, service }) => (kind === 'instance' && service) || []));
  }
  return listServices(client, services);
}

/** Returns all instances of the services. The list can have further services. */
export async function listServices(client: DrainClient, names: readonly string[]): Promise<readonly InstanceRecord[]> {
  const services = [...new Set(names)];
  if (services.length === 0) return [];
  return client.list(services.length > maxServices ? {} : { services });
}
