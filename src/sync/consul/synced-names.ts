import { distinctName, nativeName } from '../../shared/model/consul/native-names.ts';

/** Returns Consul's names, in lower case, of the instances that the registry lists under a name, or `null` if the sync may not write that name. */
export type ReadSpellings = (name: string) => Promise<readonly string[] | null>;

/**
 * Chooses the native names of services with letters outside ASCII, as a member does for the services that register there.
 * The first such service gets the usual name, and any other gets a hash. A service stays under the name that it has.
 */
export class SyncedNames {
  readonly #readSpellings: ReadSpellings;
  /** The key is the name in Consul in lower case. */
  readonly #chosen = new Map<string, string>();

  constructor(readSpellings: ReadSpellings) {
    this.#readSpellings = readSpellings;
  }

  of(consulName: string): string {
    return this.#chosen.get(consulName.toLowerCase()) ?? nativeName(consulName);
  }

  /** Call this with all services before `of`. */
  async choose(consulNames: readonly string[]): Promise<void> {
    const spellings = [...new Set(consulNames.map((name) => name.toLowerCase()))];
    const open = spellings.filter((spelling) => distinctName(spelling) && !this.#chosen.has(spelling));
    if (open.length === 0) return;
    const taken = new Set([
      ...spellings.filter((each) => !distinctName(each)).map(nativeName),
      ...this.#chosen.values(),
    ]);
    for (const spelling of open.sort()) {
      const name = await this.#nameFor(spelling, taken);
      this.#chosen.set(spelling, name);
      taken.add(name);
    }
  }

  async #nameFor(spelling: string, taken: ReadonlySet<string>): Promise<string> {
    const native = nativeName(spelling);
    const distinct = distinctName(spelling) ?? native;
    const ofDistinct = await this.#readSpellings(distinct);
    if (ofDistinct === null) return native;
    if (ofDistinct.length > 0 || taken.has(native)) return distinct;
    const ofNative = await this.#readSpellings(native);
    return ofNative?.length === 0 || ofNative?.includes(spelling) ? native : distinct;
  }
}
