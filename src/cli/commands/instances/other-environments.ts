/** Environments can have the same ids, so a command outside production changes only the instances of its own environment. */

import type { ManifestClient } from '../../../client/manifest-client.ts';
import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { agentCheckId, isNodeInstance, nodeKey, nodeNameOf } from '../../../shared/replicated/nodes/nodes.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import { assumedEnvironment, type Environment, type InstanceRecord } from '../../../shared/replicated/records.ts';
import { findNode } from '../../drain/node-reads.ts';
import { recordOf } from '../../drain/succession.ts';
import { hasCode } from '../../drain/target.ts';
import { environmentOfCommand } from '../../options/command-environment.ts';
import { type CommandError, usageError } from '../../terminal/exit-codes.ts';
import { printable } from '../../terminal/output.ts';

/**
 * Returns the lease of the checked instance. A write with that lease cannot hit an instance that has taken the id since.
 * @throws CommandError if the instance is in another environment
 */
export async function refuseOtherEnvironment(
  client: ManifestClient,
  { name, id }: InstanceKey,
): Promise<number | undefined> {
  const own = environmentOfCommand();
  if (own === undefined) return undefined;
  const [instance] = await readable(client.getInstances(name, { instance_id: id }));
  refuseUnlessOwn(instance, own);
  return instance?.lease_id;
}

/**
 * A drain outlasts a deregistration, so the latest removed instance with the id counts if none is listed.
 * @throws CommandError if the drain would change an instance of another environment
 */
export async function refuseDrainOfOthers(
  client: ManifestClient,
  subject: InstanceKey | { readonly node: string },
): Promise<void> {
  const own = environmentOfCommand();
  if (own === undefined) return;
  if ('node' in subject) return refuseNodeOfOthers(client, subject.node, own);
  if ((await refuseOtherEnvironment(client, subject)) !== undefined) return;
  const history = client.history({ services: [subject.name], instance_id: subject.id, limit: 1 });
  const [removed] = await readable(history.then(({ changes }) => changes.map(recordOf)));
  refuseUnlessOwn(removed, own);
}

async function refuseNodeOfOthers(client: ManifestClient, node: string, own: Environment): Promise<void> {
  const listing = findNode(client, node).then((found) =>
    client.list(found && { metadata: { [nodeKey]: nodeNameOf(found) ?? node } }),
  );
  for (const instance of await readable(listing)) {
    const isHosted = instance.checks?.[0]?.id === agentCheckId && !isNodeInstance(instance);
    if (!isHosted || nodeNameOf(instance)?.toLowerCase() !== node.toLowerCase()) continue;
    // A preview never holds up the drain of a host that it shares with a lasting environment.
    if (isPreview(own) || !isPreview(instance.metadata.environment)) refuseUnlessOwn(instance, own, ` on ${node}`);
  }
}

/** The registry judges the write of a token that may not make this read by the token's own limits. */
function readable(read: Promise<readonly InstanceRecord[]>): Promise<readonly InstanceRecord[]> {
  return read.catch((error: unknown) => {
    if (hasCode(error, 'forbidden')) return [];
    throw error;
  });
}

function refuseUnlessOwn(instance: InstanceRecord | undefined, own: Environment, where = ''): void {
  if (!instance || instance.metadata.environment === own) return;
  // In a cluster without a production, the instances without an environment belong to others. A preview only borrows them.
  if (!isPreview(own) && (instance.shared_with === 'all' || instance.shared_with === own)) return;
  const { name, id, metadata } = instance;
  throw outsideCommand(own, `${name}/${id}${where} is in ${metadata.environment ?? assumedEnvironment}`);
}

export function outsideCommand(own: Environment, conflict: string): CommandError {
  const problem = `MANIFEST_ENVIRONMENT is ${own}, but ${conflict}, so nothing was changed`;
  return usageError(printable(problem), 'to change another environment, run the command without the variable');
}
