import { siteOfHeader } from '../../shared/model/drains/addresses.ts';
import { endpointOf } from '../../shared/model/endpoints.ts';
import type { InstanceHeader } from '../../shared/model/instance-header.ts';
import { isServing } from '../../shared/model/traffic.ts';
import { shortSite } from './footprint.ts';
import type { Occupant } from './places.ts';

/** A scan costs about a tenth as much as the index, which parses every address. So a rollout gets the index soon. */
const maxScans = 8;

/** Says at which sites the instances of one service serve. It exists only while new instances look for vacancies. */
export class ServingSites {
  readonly #listed: () => Iterable<InstanceHeader>;
  /** The index is `null` until more than `maxScans` questions were asked. */
  #siteOfId: Map<string, string> | null = null;
  readonly #counts = new Map<string, number>();
  #scans = 0;

  /** @param listed returns the current instances of the service */
  constructor(listed: () => Iterable<InstanceHeader>) {
    this.#listed = listed;
  }

  hasOtherThan({ id, site = '' }: Occupant): boolean {
    if (this.#scans++ < maxScans) return this.#scan(id, site);
    const siteOfId = this.#siteOfId ?? this.#buildIndex();
    return (this.#counts.get(site) ?? 0) > Number(siteOfId.get(id) === site);
  }

  /** Parses only the addresses that contain the host of the site. */
  #scan(id: string, site: string): boolean {
    // A site that was replaced by its hash shows no host, and its empty pattern matches each address.
    const host = new RegExp(hostOfSite(site)?.replaceAll('.', '\\.') ?? '', 'iu');
    for (const instance of this.#listed()) {
      const { registration } = instance;
      if (registration.id === id || registration.mayHaveAddressWith?.(host) === false) continue;
      if (isServing(instance) && shortSite(siteOfHeader(instance)) === site) return true;
    }
    return false;
  }

  #buildIndex(): ReadonlyMap<string, string> {
    this.#siteOfId = new Map();
    for (const instance of this.#listed())
      if (isServing(instance)) this.set(instance.registration.id, shortSite(siteOfHeader(instance)));
    return this.#siteOfId;
  }

  /** @param site is `undefined` if the instance does not serve, or has no address */
  set(id: string, site: string | undefined): void {
    if (!this.#siteOfId) return;
    const earlier = this.#siteOfId.get(id);
    if (earlier !== undefined) this.#count(earlier, -1);
    this.#siteOfId.delete(id);
    if (site === undefined) return;
    this.#siteOfId.set(id, site);
    this.#count(site, 1);
  }

  #count(site: string, change: number): void {
    const count = (this.#counts.get(site) ?? 0) + change;
    if (count > 0) this.#counts.set(site, count);
    else this.#counts.delete(site);
  }
}

/** A site is an environment, an address and perhaps a node, with spaces between them. */
function hostOfSite(site: string): string | undefined {
  return endpointOf(site.split(' ')[1] ?? '')?.host;
}
