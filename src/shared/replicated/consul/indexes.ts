/**
 * Converts between revisions and the indexes that Consul's API shows.
 *
 * A revision has 15 digits, but Lua and PHP print only 14, and Micronaut reads an index into a signed 32-bit integer.
 * So each cluster has a small first index, and its index grows by 1 with each revision.
 *
 * A client can outlive a cluster. If its index also existed in the next cluster, its blocking query would miss that
 * the data has changed, and its `cas` could succeed by chance. The choice of the first index avoids that. A query with
 * an index below or above those of the cluster returns at once.
 *
 * The index of a service comes from the revision of its last change. All members must report the same index for a
 * service, because a client can send its next blocking query to any member. If the last change of a service was the
 * removal of an instance, no remaining instance carries that revision. Snapshots therefore store the latest removals
 * (`state/registry/last-changes.ts`).
 */

/** The founding revision is the founding time at this resolution. */
const revisionsPerMs = 100;

/** Returns when a cluster was founded, by the wall clock of its first leader. */
export function foundingTimeMs(foundingRevision: number): number {
  return Math.floor(foundingRevision / revisionsPerMs);
}

/** Where the revisions and the indexes of a cluster begin. */
export interface IndexOrigin {
  readonly foundingRevision: number;
  /**
   * It is absent in a cluster that was founded without the capability `smallIndexes`, and in every restore of such a cluster. Their
   * indexes must never fall, so they still begin at the founding time in milliseconds.
   */
  readonly firstIndex?: number | undefined;
}

/** First indexes are spread over an eighth of the 31 bits, which leaves the rest for changes and restores. */
const foundingRange = 2 ** 28;

/**
 * An empty cluster knows nothing of a predecessor, so the clock picks a place that the predecessor is unlikely to have
 * reached just now. The index 0 does not block, and 1 is the index of the state before the founding.
 */
export function firstIndexAtFounding(wallMs: number): number {
  return 2 + (wallMs % foundingRange);
}

const dayMs = 24 * 3_600_000;

/** This many changes can follow a backup in a burst, however soon the backup is restored. */
const burstAfterBackup = 1_000_000;

/**
 * Skips the indexes that can have been used since a backup, by its own cluster or by an earlier restore of it: 1,000 a
 * second for the first day, and 100 a second from then on. The 31 bits thus last for 20 restores of backups that are a
 * day old, or for 5 of backups that are a month old. After that the indexes grow beyond 31 bits, and never wrap around.
 * @param ageMs is negative if a clock is or was wrong. The backup then counts as one to two days old.
 */
export function firstIndexAfterBackup(lastIndex: number, ageMs: number): number {
  const assumedMs = ageMs >= 0 ? ageMs : 2 * dayMs + (ageMs % dayMs);
  const skipped = Math.min(assumedMs, dayMs) + Math.max(0, assumedMs - dayMs) / 10;
  return lastIndex + burstAfterBackup + Math.ceil(skipped);
}

export function firstIndexOf({ firstIndex, foundingRevision }: IndexOrigin): number {
  return firstIndex ?? foundingTimeMs(foundingRevision) + 1;
}

/** Instances from a restored backup have revisions from before the founding. They all get the first index. */
export function indexOfRevision(revision: number, origin: IndexOrigin): number {
  return firstIndexOf(origin) + Math.max(0, revision - origin.foundingRevision);
}

/** The index of another cluster gives a revision that this cluster never had: one before its founding, or in its future. */
export function revisionOfIndex(index: number, origin: IndexOrigin): number {
  return origin.foundingRevision + (index - firstIndexOf(origin));
}
