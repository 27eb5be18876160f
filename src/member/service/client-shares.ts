import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Instance } from '../../shared/replicated/machine.ts';
import { indexMemoryOf, memoryOfHeader } from '../../state/registry/catalog/packed-registration.ts';
import { type Amount, nothing, sum } from '../log/quotas.ts';

/**
 * The estimated index memory of a typical registration. A client is charged only for more than this, because most index
 * entries are shared with other instances.
 */
const bytesOfCommonIndexEntries = 6_000;

/**
 * Reports that a registration is no longer in progress.
 * @param listed the instance that the state now has under its id, which may come from a later registration
 */
export type EndRegistration = (listed?: Pick<InstanceHeader, 'leaseId' | 'registration'>) => void;

interface Share {
  readonly client: string;
  instances: number;
  bytes: number;
}

/**
 * Counts the listed instances that each client registered through this member, and their memory, for the quotas. The
 * counts begin at zero when the member starts or receives a snapshot. Only instances that are listed or being
 * registered have an entry. If an update makes a record larger, the growth counts for the client that registered the
 * instance, and not for the client that sent the update.
 */
export class ClientShares {
  readonly #byClient = new Map<string, Share>();
  readonly #byLease = new Map<number, Share>();
  #inProgress = nothing;

  /** The instances and the memory that the registrations in progress will add to the state. */
  get inProgress(): Amount {
    return this.#inProgress;
  }

  of(client: string): Amount {
    return this.#byClient.get(client) ?? { instances: 0, bytes: 0 };
  }

  /**
   * Counts a registration that is in progress.
   * @param added what the registration adds to the state
   * @returns a function to call when the registration has ended, without an argument if it failed
   */
  begin(client: string, registration: RegistrationHeader, added: Amount): EndRegistration {
    const share = this.#byClient.get(client) ?? { client, instances: 0, bytes: 0 };
    this.#byClient.set(client, share);
    this.#count(share, registration, 1);
    this.#inProgress = sum(this.#inProgress, added);
    return (listed) => {
      this.#inProgress = sum(this.#inProgress, added, -1);
      if (listed && !this.#byLease.has(listed.leaseId)) {
        this.#byLease.set(listed.leaseId, share);
        this.#count(share, listed.registration, 1);
      }
      this.#count(share, registration, -1);
    };
  }

  /** Adjusts the client's memory count after an update of an instance that keeps its lease. */
  updated({ leaseId, registration }: Instance, previous: Instance): void {
    const share = this.#byLease.get(leaseId);
    if (share) share.bytes += memoryHeldBy(registration) - memoryHeldBy(previous.registration);
  }

  /** Stops counting an instance that was removed or replaced. */
  ended({ leaseId, registration }: Instance): void {
    const share = this.#byLease.get(leaseId);
    if (!share) return;
    this.#byLease.delete(leaseId);
    this.#count(share, registration, -1);
  }

  /**
   * Resets all counts. Call it after a snapshot has replaced the state, because it is unknown which leases have ended.
   */
  clear(): void {
    this.#byClient.clear();
    this.#byLease.clear();
  }

  #count(share: Share, registration: RegistrationHeader, sign: 1 | -1): void {
    share.instances += sign;
    share.bytes += sign * memoryHeldBy(registration);
    if (share.instances === 0 && this.#byClient.get(share.client) === share) this.#byClient.delete(share.client);
  }
}

function memoryHeldBy(registration: RegistrationHeader): number {
  return memoryOfHeader(registration) + Math.max(0, indexMemoryOf(registration) - bytesOfCommonIndexEntries);
}
