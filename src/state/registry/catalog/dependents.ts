import { isPreview } from '../../../shared/replicated/environment-names.ts';
import { Postings, type PostingsIndex } from './postings.ts';
import type { Profile } from './profiles.ts';

/** The limit of each posting list of dependents. A service with far more dependents only has them counted. */
const maxKept = 200;

/** The reverse dependency index: which other services depend on each service. It omits the dependencies of previews. */
export class Dependents {
  readonly #isListed: (service: string) => boolean;
  readonly #index: PostingsIndex;
  readonly #of = new Map<string, Postings<string>>();
  readonly #missing = new Set<string>();

  /** @param incomplete the set in which posting lists register while they know only some of their members */
  constructor(isListed: (service: string) => boolean, incomplete: Set<object>) {
    this.#isListed = isListed;
    this.#index = { limit: maxKept, incomplete };
  }

  /** Services that others depend on and that have no instance. */
  get missing(): ReadonlySet<string> {
    return this.#missing;
  }

  countOf(service: string): number {
    return this.#of.get(service)?.size ?? 0;
  }

  /** Returns the sorted names of a service's dependents; `null` if only their number is known. */
  of(service: string): readonly string[] | null {
    const dependents = this.#of.get(service);
    return dependents ? dependents.members : [];
  }

  /** @param depends whether `dependent` depends on the service from now on */
  change(service: string, dependent: string, depends: boolean): void {
    if (service === dependent) return;
    const dependents = this.#of.get(service) ?? new Postings<string>(this.#index);
    if (depends) dependents.add(dependent);
    else dependents.remove(dependent);
    if (dependents.size === 0) this.#of.delete(service);
    else this.#of.set(service, dependents);
    this.listingChanged(service);
  }

  /** Adds a registration's service back to the lists of dependents that had kept only a count. */
  restore({ name, metadata }: Profile): void {
    if (isPreview(metadata.environment)) return;
    for (const service of metadata.dependencies ?? []) if (service !== name) this.#of.get(service)?.restore(name);
  }

  /** Updates `missing`. Call this when a service gets its first instance or loses its last. */
  listingChanged(service: string): void {
    if (this.#of.has(service) && !this.#isListed(service)) this.#missing.add(service);
    else this.#missing.delete(service);
  }
}
