import type { Clock } from '../../base/clock.ts';
import type { Eventually } from '../../base/eventually.ts';
import type { IndexOrigin } from '../../replicated/consul/indexes.ts';
import type { XdsOmission } from '../advice/xds-omissions.ts';
import type { Listing, ListingView } from '../consul/compat-service.ts';

/**
 * A client that needs the current state of some services, and not their events. It is told which service has changed, and
 * reads that service when it is ready. So nothing queues up for a slow client.
 */
export interface Subscriber {
  /** How the client describes itself. The list of watchers shows this text. */
  readonly agent: string;
  /** One call can stand for many changes of the service. */
  changed(service: string): void;
  /** The member will receive no further changes, for example because it stops or has left the cluster. */
  failed(error: unknown): void;
}

/** What a member offers to a subscriber. It serves its own state, even without a leader, until the call's signal is aborted. */
export interface Following {
  readonly clock: Clock;
  position(): IndexOrigin & { readonly revision: number };
  /** Replaces the set of services whose changes the subscriber is told of. */
  follow(services: ReadonlySet<string>): void;
  /**
   * Returns a view of the service as it is now. All subscribers share the result until the service changes.
   * @param datacenter selects the regions, as in a `ListingScope`
   */
  read<T>(service: string, datacenter: string | undefined, view: ListingView<T>): Eventually<Listing<T>>;
  /**
   * Returns whether the subscriber's token hides instances of a service that are up: the whole service, or one of the
   * environments that the subscriber has named. The subscriber's client must not learn the result.
   */
  findHidden(
    service: string,
    datacenter: string | undefined,
    environments: readonly string[],
  ): 'service' | 'environment' | null;
  /**
   * Shows in the status why a name gets no endpoints, until the next call for that name or the end of the subscriber.
   * @returns whether the omission is new to this member, so that the caller logs it
   */
  setOmission(name: string, omission: XdsOmission | null): boolean;
  /** Returns false if the service has candidates, and this member has only the data from its disk to name their leader. */
  mayNameLeader(service: string): boolean;
  /**
   * Resolves when this member has applied all writes that were acknowledged before.
   * @throws RegistryError if the member reaches no leader
   */
  catchUp(): Promise<void>;
  /**
   * Charges the subscriber's call for memory, and returns a function that releases the memory.
   * @throws RegistryError if the budget has no room
   */
  keep(bytes: number): () => void;
}
