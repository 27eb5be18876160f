import { siteOfHeader } from '../model/drains/addresses.ts';
import type { InstanceHeader } from '../model/instance-header.ts';
import { isServing } from '../model/traffic.ts';
import { shortSite } from './footprint.ts';
import type { Occupant } from './places.ts';

/** Says at which sites the instances of one service serve. It exists only while new instances look for vacancies. */
export class ServingSites {
  readonly #siteOfId = new Map<string, string>();
  readonly #counts = new Map<string, number>();

  constructor(listed: Iterable<InstanceHeader>) {
    for (const instance of listed)
      if (isServing(instance)) this.set(instance.registration.id, shortSite(siteOfHeader(instance)));
  }

  hasOtherThan({ id, site = '' }: Occupant): boolean {
    return (this.#counts.get(site) ?? 0) > Number(this.#siteOfId.get(id) === site);
  }

  /** @param site is `undefined` if the instance does not serve, or has no address */
  set(id: string, site: string | undefined): void {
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
