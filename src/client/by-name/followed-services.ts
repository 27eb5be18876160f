import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import type { ServiceView } from '../discovery/service-view.ts';

/** Each followed service has a watch. Beyond this number, the views for which no call waits are closed. */
const defaultMaxServices = 256;

/** The part of a client that calls by name need. */
export interface FollowingClient {
  readonly calls: { readonly timeoutMs: number };
  follow(filter: InstanceFilter): ServiceView;
}

/** The instances of one service that match a filter. */
export interface Selection {
  readonly name: string;
  readonly filter: InstanceFilter;
  /** Selections with the same key have the same instances. */
  readonly key: string;
}

/** The source of the instances for calls by name. */
export interface InstanceSource {
  /** Returns a promise only while the first instances of the service are awaited. */
  instancesOf(
    selection: Selection,
    signal: AbortSignal | null | undefined,
  ): readonly InstanceRecord[] | Promise<readonly InstanceRecord[]>;
  /** Returns the view that has the instances, unless it has been closed to make room. */
  viewOf(selection: Selection): ServiceView | undefined;
  /** Returns the known instances of all services. */
  all(): readonly InstanceRecord[];
}

interface Followed {
  readonly view: ServiceView;
  /** The number of calls that wait for the first state of the view. */
  waiting: number;
  lastUse: number;
}

export function servicesInView(view: ServiceView): InstanceSource {
  return { instancesOf: ({ name }) => view.get(name), viewOf: () => view, all: () => readableRecords(view) };
}

/** Follows each service from its first call until the client is closed, so that later calls need no member. */
export class FollowedServices implements InstanceSource {
  readonly #client: FollowingClient;
  readonly #followed = new Map<string, Followed>();
  readonly #maxServices: number;
  #uses = 0;

  constructor(client: FollowingClient, maxServices = defaultMaxServices) {
    this.#maxServices = maxServices;
    this.#client = client;
  }

  instancesOf(selection: Selection, signal: AbortSignal | null | undefined): ReturnType<InstanceSource['instancesOf']> {
    const { name, key } = selection;
    const followed = this.#followed.get(key) ?? this.#follow(selection);
    followed.lastUse = ++this.#uses;
    return followed.view.revision === null ? this.#awaitInstances(name, followed, signal) : followed.view.get(name);
  }

  viewOf({ key }: Selection): ServiceView | undefined {
    return this.#followed.get(key)?.view;
  }

  all(): readonly InstanceRecord[] {
    return [...this.#followed.values()].flatMap(({ view }) => readableRecords(view));
  }

  #follow({ name, filter, key }: Selection): Followed {
    this.#closeBeyond(this.#maxServices - 1);
    const view = this.#client.follow({ ...filter, services: [name] });
    const followed = { view, waiting: 0, lastUse: 0 };
    this.#followed.set(key, followed);
    return followed;
  }

  async #awaitInstances(
    name: string,
    followed: Followed,
    signal: AbortSignal | null | undefined,
  ): Promise<readonly InstanceRecord[]> {
    followed.waiting++;
    try {
      await followed.view.ready({ timeoutMs: this.#client.calls.timeoutMs, ...(signal && { signal }) });
      return followed.view.get(name);
    } finally {
      followed.waiting--;
      this.#closeBeyond(this.#maxServices);
    }
  }

  /** Services without instances go first, so that wrong names displace no service. Then the least recently used go. */
  #closeBeyond(count: number): void {
    const surplus = this.#followed.size - count;
    if (surplus <= 0) return;
    const rank = ({ view, lastUse }: Followed): number =>
      view.revision === null || (view.state === 'live' && view.size === 0) ? 0 : lastUse;
    const idle = [...this.#followed].filter(([, { waiting }]) => waiting === 0);
    for (const [key, { view }] of idle.sort(([, a], [, b]) => rank(a) - rank(b)).slice(0, surplus)) {
      view.close();
      this.#followed.delete(key);
    }
  }
}

/** A view that has no state yet, or only an outdated one, must not fail a call to another service. */
function readableRecords(view: ServiceView): readonly InstanceRecord[] {
  try {
    return view.all();
  } catch {
    return [];
  }
}
