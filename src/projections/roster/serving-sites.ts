import { isServing } from '../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../shared/replicated/drains/addresses.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import { shortSite } from './footprint.ts';
import { type Occupant, Places } from './places.ts';

/** A scan costs about a tenth as much as the index, which parses every address. So a rollout gets the index soon. */
const maxScans = 8;

/** Instances that start this close to each other have started together. */
export const togetherMs = 5_000;

interface Registered {
  readonly of: Occupant & { readonly registeredAtMs: number };
}

/** Only the instances count that have registered at `fromMs` or later, or else at `untilMs` or earlier. */
export interface TwinTimes {
  readonly fromMs: number;
  readonly untilMs?: number;
}

export const anyTime: TwinTimes = { fromMs: -Number.MAX_VALUE };

const lateness = ({ of }: Registered): number => of.registeredAtMs;
const earliness = ({ of }: Registered): number => -of.registeredAtMs;

/** Returns whether the places have another id at the site of an occupant. */
export function hasTwinIn<Item extends Registered>(places: Places<Item>, occupant: Occupant, times = anyTime): boolean {
  const { fromMs, untilMs } = times;
  if (places.hasOtherThan(occupant, lateness, fromMs)) return true;
  return untilMs !== undefined && places.hasOtherThan(occupant, earliness, -untilMs);
}

/** Says at which sites the instances of one service serve. It exists only while new instances look for vacancies. */
export class ServingSites {
  readonly #listed: () => Iterable<InstanceHeader>;
  /** The index is `null` until more than `maxScans` questions were asked. */
  #index: Places<Registered> | null = null;
  #scans = 0;
  /** The owner notes here when it has asked last. */
  askedSecond = 0;

  /** @param listed returns the current instances of the service */
  constructor(listed: () => Iterable<InstanceHeader>) {
    this.#listed = listed;
  }

  hasOtherThan(occupant: Occupant, times = anyTime): boolean {
    if (this.#scans++ < maxScans) return this.#scan(occupant, times);
    return hasTwinIn(this.#index ?? this.#buildIndex(), occupant, times);
  }

  /** Parses only the addresses that contain the host of the site. */
  #scan({ id, site = '' }: Occupant, { fromMs, untilMs = Number.NEGATIVE_INFINITY }: TwinTimes): boolean {
    // A site that was replaced by its hash shows no host, and each address contains the empty text.
    const host = hostOfSite(site) ?? '';
    // Compiling a regular expression for each host would cost many times more than the scan of a small service.
    const pattern = { test: (text: string): boolean => text.toLowerCase().includes(host) };
    for (const instance of this.#listed()) {
      const { registration } = instance;
      if (registration.id === id || registration.mayHaveAddressWith?.(pattern) === false) continue;
      const counts = instance.registeredAtMs >= fromMs || instance.registeredAtMs <= untilMs;
      if (isServing(instance) && counts && shortSite(siteOfHeader(instance)) === site) return true;
    }
    return false;
  }

  #buildIndex(): Places<Registered> {
    this.#index = new Places();
    for (const instance of this.#listed())
      if (isServing(instance)) this.set(instance, shortSite(siteOfHeader(instance)));
    return this.#index;
  }

  /** @param site is `undefined` if the instance does not serve, or has no address */
  set({ registration: { id }, registeredAtMs }: InstanceHeader, site: string | undefined): void {
    if (site === undefined) this.#index?.delete(id);
    else this.#index?.set({ of: { id, site, registeredAtMs } });
  }
}

/** A site is an environment, an address and perhaps a node, with spaces between them. */
function hostOfSite(site: string): string | undefined {
  return endpointOf(site.split(' ')[1] ?? '')?.host;
}
