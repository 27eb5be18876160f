/** What the removal of an instance leaves behind at the older feature levels. */

import { owningNodeOf } from '../../../shared/replicated/access/node-limits.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { Instance, Tombstone } from '../../../shared/replicated/machine.ts';
import type { Departure } from '../drains/departures.ts';

/** Returns the tombstone as the cluster's level stores it. */
export function adaptTombstone(tombstone: Tombstone, { registration }: Instance, has: Capabilities): Tombstone {
  if (has.tombstoneByteLimits) return tombstone;
  const { node, drain, kept, ...plain } = tombstone;
  // The name of the node is not shortened at these levels.
  const wholeNode = node && has.nodeLimits && owningNodeOf(registration);
  return {
    ...plain,
    ...(wholeNode && { node: wholeNode }),
    ...(drain && { drain }),
    ...(kept && has.keptDrains && { kept }),
  };
}

/** Returns the departure as the cluster's level stores it, or `null` if that level stores none. */
export function adaptDeparture(departure: Departure | null, has: Capabilities): Departure | null {
  if (!departure || !has.departures) return null;
  if (has.spellings) return departure;
  const { consul_name: _spelling, ...unspelled } = departure;
  return unspelled;
}
