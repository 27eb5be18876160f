/** The shares of `max-instances` and `max-state-bytes` that sources may take. */

import type { ChangeSourceCommand, Excess } from '../../../shared/replicated/sources/source-commands.ts';
import { roomForNewInstances } from '../../../shared/replicated/stored/memory-estimate.ts';

type Amount = ChangeSourceCommand['quota'];

/** One local source may take this share of each quota, and so may all remote sources together. */
const shareOfOwner = 1 / 2;

/** A copy is added or grows only within this share of each quota, so other regions never take the last local room. */
export const shareOpenToCopies = 3 / 4;

export interface Growth {
  readonly isCopy: boolean;
  /** What the put adds. */
  readonly added: Amount;
  /** What all local instances and all copies take before the put. */
  readonly used: Amount;
  /** What the source takes before the put. For a copy, this is what all remote sources take together. */
  readonly owned: Amount;
}

/**
 * Returns the rule that a put would break. A put that adds nothing always fits, so a copy still follows the status of
 * its original when local instances have filled a quota.
 */
export function excessOf({ isCopy, added, used, owned }: Growth, quota: Amount): Excess | null {
  for (const unit of ['instances', 'bytes'] as const) {
    if (added[unit] <= 0) continue;
    const total = used[unit] + added[unit];
    const room = unit === 'bytes' && added.instances > 0 ? roomForNewInstances(quota.bytes) : quota[unit];
    if (total > room) return { cause: 'registry-full', unit };
    if (owned[unit] + added[unit] > quota[unit] * shareOfOwner)
      return { cause: isCopy ? 'copies-full' : 'source-full', unit };
    if (isCopy && total > quota[unit] * shareOpenToCopies) return { cause: 'reserved-for-local', unit };
  }
  return null;
}
