/** The drain of a node covers only what its agent has registered. */

import { unguardedAt } from '../../model/drains/addresses.ts';
import { isNodeInstance, nodeNameOf } from '../../model/nodes/nodes.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import type { DrainClient, DrainRequest } from './target.ts';

/** @throws CommandError if work on the node would stop other instances of a service with a minimum, without any guard */
export async function refuseSelfRegistered(client: DrainClient, node: string, request: DrainRequest): Promise<void> {
  if (request.force) return;
  const records = await client.list();
  const own = records.find((each) => isNodeInstance(each) && nodeNameOf(each)?.toLowerCase() === node.toLowerCase());
  const labels = (own ? unguardedAt(own, records, request.min_up) : []).map(({ name, id }) => `${name}/${id}`);
  if (labels.length === 0) return;
  // A plain drain would end when the program deregisters, and the program would then return without a proof.
  const wrappers = labels.map((label) => `chora-manifest drain ${label} --wait 1h --`);
  throw new CommandError(
    `node ${node} also runs ${labels.join(', ')}, which its agent has not registered, so the drain of the node cannot keep their minimum`,
    exitCodes.tooFewInstances,
    `put "${wrappers.join(' ')}" before the command that does your work, so that each stays drained until it is up again. If a reboot ends that line, run it again with the command "true"`,
  );
}
