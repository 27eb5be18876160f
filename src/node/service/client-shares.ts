import type { Instance } from '../../model/machine.ts';
import type { Registration } from '../../model/records.ts';
import { memoryOf } from '../../model/stored/logged-registration.ts';
import { estimateIndexMemory } from '../../model/stored/memory-estimate.ts';
import { type Amount, nothing, sum } from '../log/quotas.ts';

/** Index entries of a common registration. Most of its values are also those of other instances, so they cost it nothing. */
const bytesOfCommonIndexEntries = 6_000;

/** Ends a registration. @param listed what the state has under its id now: a later registration can have replaced it */
export type EndRegistration = (listed?: Pick<Instance, 'leaseId' | 'registration'>) => void;

interface Share {
  readonly client: string;
  instances: number;
  bytes: number;
}

/**
 * What each client registered through this member and is still listed. Begins at zero when the member starts or receives
 * a snapshot. Takes memory only for instances that are listed or being registered.
 */
export class ClientShares {
  readonly #byClient = new Map<string, Share>();
  readonly #byLease = new Map<number, Share>();
  #inProgress = nothing;

  /** What registrations in progress add to the state. */
  get inProgress(): Amount {
    return this.#inProgress;
  }

  of(client: string): Amount {
    return this.#byClient.get(client) ?? { instances: 0, bytes: 0 };
  }

  /**
   * Counts a registration that is in progress.
   * @param added what it adds to the state
   * @returns to be called when it has ended; without an argument if it failed
   */
  begin(client: string, registration: Registration, added: Amount): EndRegistration {
    let share = this.#byClient.get(client);
    if (!share) {
      share = { client, instances: 0, bytes: 0 };
      this.#byClient.set(client, share);
    }
    const counted = share;
    this.#count(counted, registration, 1);
    this.#inProgress = sum(this.#inProgress, added);
    return (listed) => {
      this.#inProgress = sum(this.#inProgress, added, -1);
      if (listed && !this.#byLease.has(listed.leaseId)) {
        this.#byLease.set(listed.leaseId, counted);
        this.#count(counted, listed.registration, 1);
      }
      this.#count(counted, registration, -1);
    };
  }

  /** An instance has other data under the same lease. */
  updated({ leaseId, registration }: Instance, previous: Instance): void {
    const share = this.#byLease.get(leaseId);
    if (share) share.bytes += memoryHeldBy(registration) - memoryHeldBy(previous.registration);
  }

  /** A lease is not listed any more. */
  ended({ leaseId, registration }: Instance): void {
    const share = this.#byLease.get(leaseId);
    if (!share) return;
    this.#byLease.delete(leaseId);
    this.#count(share, registration, -1);
  }

  /** Forgets everything: which leases ended meanwhile is not known. */
  clear(): void {
    this.#byClient.clear();
    this.#byLease.clear();
  }

  #count(share: Share, registration: Registration, sign: 1 | -1): void {
    share.instances += sign;
    share.bytes += sign * memoryHeldBy(registration);
    if (share.instances === 0 && this.#byClient.get(share.client) === share) this.#byClient.delete(share.client);
  }
}

function memoryHeldBy(registration: Registration): number {
  return memoryOf(registration) + Math.max(0, estimateIndexMemory(registration) - bytesOfCommonIndexEntries);
}
