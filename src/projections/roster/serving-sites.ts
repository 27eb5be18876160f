import { hashOfText } from '../../shared/replicated/collections/hashes.ts';
import { isServing } from '../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../shared/replicated/drains/addresses.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import { shortSite } from './footprint.ts';
import { type Occupant, Places } from './places.ts';

/** A scan costs about a tenth as much as the index, which parses every address. So a rollout gets the index soon. */
const maxScans = 8;

/** Instances that start this close to each other have started together. */
export const togetherMs = 5_000;

interface Registered {
  readonly of: Occupant & { readonly registeredAtMs: number };
}

interface Serving extends Registered {
  readonly versionHash: number;
  readonly leaseId: number;
  readonly registration: RegistrationHeader;
}

/** Only the instances count that have registered at `fromMs` or later, or else at `untilMs` or earlier. */
export interface TwinTimes {
  readonly fromMs: number;
  readonly untilMs?: number;
}

/** Selects the twins that count: by the time of their registration, or by having another version than this one. */
export type TwinFilter = TwinTimes | { readonly exceptVersion: string };

export const anyTime: TwinTimes = { fromMs: -Number.MAX_VALUE };

const lateness = ({ of }: Registered): number => of.registeredAtMs;
const earliness = ({ of }: Registered): number => -of.registeredAtMs;
const byLease = { recencyOf: ({ leaseId }: Serving): number => leaseId };
const greatestHash = ({ versionHash }: Serving): number => versionHash;
const leastHash = ({ versionHash }: Serving): number => -versionHash;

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
  #index: Places<Serving> | null = null;
  #scans = 0;
  /** The owner notes here when it has asked last. */
  askedSecond = 0;

  /** @param listed returns the current instances of the service */
  constructor(listed: () => Iterable<InstanceHeader>) {
    this.#listed = listed;
  }

  hasOtherThan(occupant: Occupant, filter: TwinFilter = anyTime): boolean {
    if (this.#scans++ < maxScans) return this.#scan(occupant).some((each) => passes(each, filter));
    const index = this.#index ?? this.#buildIndex();
    if ('fromMs' in filter) return hasTwinIn(index, occupant, filter);
    const hash = hashOfText(filter.exceptVersion);
    return index.hasOtherThan(occupant, greatestHash, hash + 1) || index.hasOtherThan(occupant, leastHash, 1 - hash);
  }

  /** Returns the registration of the other id at the site of an occupant that has the newest lease. */
  newestBeside(occupant: Occupant): RegistrationHeader | undefined {
    if (this.#scans++ < maxScans)
      return [...this.#scan(occupant)].sort((one, other) => one.leaseId - other.leaseId).at(-1)?.registration;
    const index = this.#index ?? this.#buildIndex();
    const own = index.get(occupant.id);
    index.delete(occupant.id);
    const newest = index.newest(occupant.site);
    if (own) index.set(own);
    return newest?.registration;
  }

  /** Yields the other ids that serve at a site. It parses only the addresses that contain the host of the site. */
  *#scan({ id, site = '' }: Occupant): Generator<InstanceHeader> {
    // A site that was replaced by its hash shows no host, and each address contains the empty text.
    const host = hostOfSite(site) ?? '';
    // Compiling a regular expression for each host would cost many times more than the scan of a small service.
    const pattern = { test: (text: string): boolean => text.toLowerCase().includes(host) };
    for (const instance of this.#listed()) {
      const { registration } = instance;
      if (registration.id === id || registration.mayHaveAddressWith?.(pattern) === false) continue;
      if (isServing(instance) && shortSite(siteOfHeader(instance)) === site) yield instance;
    }
  }

  #buildIndex(): Places<Serving> {
    this.#index = new Places(byLease);
    for (const instance of this.#listed())
      if (isServing(instance)) this.set(instance, shortSite(siteOfHeader(instance)));
    return this.#index;
  }

  /** @param site is `undefined` if the instance does not serve, or has no address */
  set({ registration, registeredAtMs, leaseId }: InstanceHeader, site: string | undefined): void {
    const { id, version } = registration;
    if (site === undefined) this.#index?.delete(id);
    else
      this.#index?.set({ of: { id, site, registeredAtMs }, versionHash: hashOfText(version), leaseId, registration });
  }
}

/** The index can only search for numbers. A scan compares the hashes too, so that both always give the same result. */
function passes({ registration, registeredAtMs }: InstanceHeader, filter: TwinFilter): boolean {
  if (!('fromMs' in filter)) return hashOfText(registration.version) !== hashOfText(filter.exceptVersion);
  return registeredAtMs >= filter.fromMs || registeredAtMs <= (filter.untilMs ?? Number.NEGATIVE_INFINITY);
}

/** A site is an environment, an address and perhaps a node, with spaces between them. */
function hostOfSite(site: string): string | undefined {
  return endpointOf(site.split(' ')[1] ?? '')?.host;
}
