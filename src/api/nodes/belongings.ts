/** Finds what goes with a node when it is removed. The names of nodes are in lower case here. */

import { longStep, slice } from '../../base/slices.ts';
import { owningNodeOf, owningNodeOfSession } from '../../model/access/node-limits.ts';
import type { CompatService, ListingView } from '../../model/compat.ts';
import type { Session } from '../../model/keys/sessions.ts';
import { standsForNodes } from '../../model/nodes/nodes.ts';
import type { Registration } from '../../model/records.ts';
import type { ServedOptions } from '../../model/service.ts';
import type { Services } from '../operation-context.ts';

/** The node's own instance comes last, so that the node stays listed if its removal is interrupted. */
export async function instancesOfNode(
  compat: CompatService,
  node: string,
  options: ServedOptions,
): Promise<readonly Registration[]> {
  const view: ListingView<readonly Registration[]> = {
    key: `instances that belong to ${node}`,
    *make(instances) {
      const found: Registration[] = [];
      for (const { registration } of instances) {
        if (slice.isOver(longStep)) yield;
        if (owningNodeOf(registration) === node) found.push(registration);
      }
      return found.sort((a, b) => Number(standsForNodes(a.name)) - Number(standsForNodes(b.name)));
    },
    bytesOf: (found) => JSON.stringify(found).length,
  };
  return (await compat.listing({ of: 'registrations' }, view, options)).value;
}

/** Omits the sessions of clients without an agent, which only have the name of a member. */
export async function sessionsOfNode(
  { compat, cluster }: Services,
  node: string,
  options: ServedOptions,
): Promise<readonly Session[]> {
  const named = (await compat?.sessions?.read({ node }, options))?.sessions ?? [];
  const owned = named.filter((session) => owningNodeOfSession(session) === node);
  if (owned.length === named.length) return owned;
  const { members } = await cluster.status(options);
  return members.some(({ id }) => id.toLowerCase() === node) ? owned : named;
}
