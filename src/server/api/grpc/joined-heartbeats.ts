import type { HeartbeatFailure, HeartbeatsResult } from '../../../shared/model/results.ts';
import { parseHeartbeatTargets } from '../../../shared/model/validation/instance-requests.ts';
import type { HeartbeatTarget } from '../../../shared/replicated/records.ts';

type Batch = readonly HeartbeatTarget[];

/** Joins several batches of heartbeats into one, and splits its result, so that heartbeats get cheaper when they queue up. */
export class JoinedHeartbeats {
  readonly instances: HeartbeatTarget[] = [];
  readonly #batches: Batch[] = [];
  readonly #leaseIds = new Map<string, number | undefined>();
  readonly #maxLength: number;

  constructor(maxLength: number) {
    this.#maxLength = maxLength;
  }

  /** @returns false if the batch was not added and must be served alone */
  add(batch: Batch): boolean {
    if (batch.length === 0 || this.instances.length + batch.length > this.#maxLength) return false;
    // The failure of a malformed heartbeat names its position in the batch.
    if (parseHeartbeatTargets(batch).malformed.length > 0) return false;
    // A failure does not name its lease, so all heartbeats of an instance must have the same one.
    for (const target of batch) {
      const key = keyOf(target);
      if (!this.#leaseIds.has(key)) this.#leaseIds.set(key, target.lease_id);
      else if (this.#leaseIds.get(key) !== target.lease_id) return false;
    }
    this.#batches.push(batch);
    for (const target of batch) this.instances.push(target);
    return true;
  }

  /** Returns one result for each added batch. The failures keep their order. */
  split({ failed }: HeartbeatsResult): HeartbeatsResult[] {
    // For each failed instance, these are the lists of failures of the batches that name it.
    const lists = new Map<string, HeartbeatFailure[][]>(failed.map((failure) => [keyOf(failure), []]));
    const parts = this.#batches.map((batch) => {
      const own: HeartbeatFailure[] = [];
      if (lists.size > 0) for (const target of batch) lists.get(keyOf(target))?.push(own);
      return { length: batch.length, own };
    });
    for (const failure of failed) lists.get(keyOf(failure))?.shift()?.push(failure);
    return parts.map(({ length, own }) => ({ renewed: length - own.length, failed: own }));
  }
}

function keyOf({ name, id }: HeartbeatTarget | HeartbeatFailure): string {
  return `${name}/${id}`;
}
