/** Tells the agent that holds the name of a node from the other agents that ask for that name. */

import type { Registration } from '../records.ts';
import type { NodeClaim } from './hosted-checks.ts';

export function claimOf({ compat }: Registration): string | undefined {
  return compat?.consul.hosted?.claim;
}

/** Whether the agent with this claim and this address has made the registration of a node. */
export function isHolderOf(node: Registration, claim: NodeClaim | undefined, address: string | undefined): boolean {
  const held = claimOf(node);
  return held && claim ? [claim.id, claim.previous].includes(held) : node.compat?.consul.address === address;
}
