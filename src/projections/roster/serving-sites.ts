import { isServing } from '../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../shared/replicated/drains/addresses.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { shortSite } from './footprint.ts';
import type { Occupant } from './places.ts';

/** A scan costs about a tenth as much as the index, which parses every address. So a rollout gets the index soon. */
const maxScans = 8;

/** Instances that start this close to each other have started together. */
export const togetherMs = 5_000;

interface Serving {
  readonly site: string;
  readonly registeredAtMs: number;
}

export type CountsAsTwin = (other: Pick<Serving, 'registeredAtMs'>) => boolean;

/** Says at which sites the instances of one service serve. It exists only while new instances look for vacancies. */
export class ServingSites {
  readonly #listed: () => Iterable<InstanceHeader>;
  /** The index is `null` until more than `maxScans` questions were asked. */
  #byId: Map<string, Serving> | null = null;
  readonly #bySite = new Map<string, Serving[]>();
  #scans = 0;

  /** @param listed returns the current instances of the service */
  constructor(listed: () => Iterable<InstanceHeader>) {
    this.#listed = listed;
  }

  hasOtherThan({ id, site = '' }: Occupant, counts: CountsAsTwin = () => true): boolean {
    if (this.#scans++ < maxScans) return this.#scan(id, site, counts);
    const own = (this.#byId ?? this.#buildIndex()).get(id);
    return this.#bySite.get(site)?.some((each) => each !== own && counts(each)) ?? false;
  }

  /** Parses only the addresses that contain the host of the site. */
  #scan(id: string, site: string, counts: CountsAsTwin): boolean {
    // A site that was replaced by its hash shows no host, and each address contains the empty text.
    const host = hostOfSite(site) ?? '';
    // Compiling a regular expression for each host would cost many times more than the scan of a small service.
    const pattern = { test: (text: string): boolean => text.toLowerCase().includes(host) };
    for (const instance of this.#listed()) {
      const { registration } = instance;
      if (registration.id === id || registration.mayHaveAddressWith?.(pattern) === false) continue;
      if (isServing(instance) && counts(instance) && shortSite(siteOfHeader(instance)) === site) return true;
    }
    return false;
  }

  #buildIndex(): ReadonlyMap<string, Serving> {
    this.#byId = new Map();
    for (const instance of this.#listed())
      if (isServing(instance)) this.set(instance, shortSite(siteOfHeader(instance)));
    return this.#byId;
  }

  /** @param site is `undefined` if the instance does not serve, or has no address */
  set({ registration: { id }, registeredAtMs }: InstanceHeader, site: string | undefined): void {
    if (!this.#byId) return;
    const earlier = this.#byId.get(id);
    if (earlier) this.#remove(earlier);
    this.#byId.delete(id);
    if (site === undefined) return;
    const serving = { site, registeredAtMs };
    this.#byId.set(id, serving);
    if (!this.#bySite.get(site)?.push(serving)) this.#bySite.set(site, [serving]);
  }

  #remove(serving: Serving): void {
    const atSite = this.#bySite.get(serving.site) ?? [];
    atSite.splice(atSite.indexOf(serving), 1);
    if (atSite.length === 0) this.#bySite.delete(serving.site);
  }
}

/** A site is an environment, an address and perhaps a node, with spaces between them. */
function hostOfSite(site: string): string | undefined {
  return endpointOf(site.split(' ')[1] ?? '')?.host;
}
