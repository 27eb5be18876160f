/** Derives the stored id of a node's own instance from the name of the node. */

import { createHash } from 'node:crypto';
import { agentService } from '../nodes/nodes.ts';
import type { Registration } from '../records.ts';

/** Returns the name and the id of the instance that stands for a node. */
export function nodeInstanceKey(node: string): Pick<Registration, 'name' | 'id'> {
  const agent = node.toLowerCase();
  return { name: agentService, id: `${agent.replace(/[^a-z0-9-]/g, '-').slice(0, 100)}-${hashOf(agent)}` };
}

export function hashOf(text: string): string {
  return createHash('sha256').update(text).digest('hex').slice(0, 12);
}
