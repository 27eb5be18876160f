import { siteOfOutline } from '../model/drains/addresses.ts';
import type { RegistryEvent } from '../model/machine.ts';
import type { Outline } from '../model/outline.ts';
import { isServing } from '../model/traffic.ts';
import { shortSite } from './footprint.ts';
import type { Occupant } from './places.ts';
import { isRemoval } from './sightings.ts';

/** Says at which sites the instances of one service serve. It exists only while new instances look for vacancies. */
export class ServingSites {
  readonly #siteOfId = new Map<string, string>();
  readonly #counts = new Map<string, number>();

  constructor(listed: Iterable<Outline>) {
    for (const instance of listed) this.#add(instance);
  }

  hasOtherThan({ id, site = '' }: Occupant): boolean {
    return (this.#counts.get(site) ?? 0) > Number(this.#siteOfId.get(id) === site);
  }

  take(event: RegistryEvent): void {
    const { id } = event.instance.registration;
    const site = this.#siteOfId.get(id);
    if (site !== undefined) this.#count(site, -1);
    this.#siteOfId.delete(id);
    if (!isRemoval(event)) this.#add(event.instance);
  }

  #add(instance: Outline): void {
    const site = isServing(instance) ? shortSite(siteOfOutline(instance)) : undefined;
    if (site === undefined) return;
    this.#siteOfId.set(instance.registration.id, site);
    this.#count(site, 1);
  }

  #count(site: string, change: number): void {
    const count = (this.#counts.get(site) ?? 0) + change;
    if (count > 0) this.#counts.set(site, count);
    else this.#counts.delete(site);
  }
}
