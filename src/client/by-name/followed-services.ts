import type { InstanceFilter } from '../../model/service.ts';
import type { ServiceView } from '../discovery/service-view.ts';

/** Each followed service has a watch. Beyond this number, services are closed, first those without instances. */
const maxServices = 256;

/** The part of a client that calls by name need. */
export interface Follower {
  readonly calls: { readonly timeoutMs: number };
  follow(filter: InstanceFilter): ServiceView;
}

/** Follows each service from its first call until the client is closed, so that later calls need no member. */
export class FollowedServices {
  readonly #client: Follower;
  readonly #filters: ReadonlyMap<string, InstanceFilter>;
  readonly #views = new Map<string, ServiceView>();

  constructor(client: Follower, filters: Readonly<Record<string, InstanceFilter>>) {
    this.#client = client;
    this.#filters = new Map(Object.entries(filters));
  }

  viewOf(name: string): ServiceView {
    const known = this.#views.get(name);
    if (known) return known;
    this.#makeRoom();
    const view = this.#client.follow({ ...this.#filters.get(name), services: [name] });
    this.#views.set(name, view);
    return view;
  }

  #makeRoom(): void {
    if (this.#views.size < maxServices) return;
    const views = [...this.#views];
    const isUseless = (view: ServiceView): boolean =>
      view.revision === null || (view.state === 'live' && view.size === 0);
    const [name, view] = views.find(([, each]) => isUseless(each)) ?? (views[0] as [string, ServiceView]);
    view.close();
    this.#views.delete(name);
  }
}
