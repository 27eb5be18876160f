import { memoize } from '../../shared/base/memoize.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { chosenRecords } from '../../shared/model/traffic.ts';
import { meantByName } from '../../shared/replicated/consul/spellings.ts';
import { defaultWeight } from '../../shared/replicated/maintenance.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

/** A rotation remembers at most this many services. A service that it has forgotten begins again at a random instance. */
const maxServices = 10_000;

interface Usable {
  readonly usable: readonly InstanceRecord[];
  readonly haveSameWeight: boolean;
}

/**
 * Chooses among the instances of each service round-robin. If their weights differ, it makes a weighted random choice.
 */
export class Rotation {
  /** Each position is changed in place, because the map counts every `set` as a new entry. */
  readonly #positions = new RecentMap<string, { next: number }>(maxServices);
  /** Caches the usable instances of each list. A view returns the same list object until the service changes. */
  readonly #usableOf = memoize(new WeakMap<readonly InstanceRecord[], Usable>(), usableOf);
  readonly #random: () => number;

  /** @param random returns a number from 0 up to, but not including, 1 */
  constructor(random: () => number = Math.random) {
    this.#random = random;
  }

  /**
   * Returns the next of the instances that may get traffic. The table in `shared/model/traffic.ts` decides which instances
   * may. If several services of Consul's API share the name, only the one that the name means counts.
   * @param instances the instances of one service
   * @returns `null` if there is no such instance
   */
  choose(instances: readonly InstanceRecord[]): InstanceRecord | null {
    const { usable, haveSameWeight } = this.#usableOf(instances);
    const [first] = usable;
    if (!first) return null;
    if (!haveSameWeight) return this.#byWeight(usable);
    let position = this.#positions.get(first.name);
    if (!position) {
      position = { next: Math.floor(this.#random() * usable.length) };
      this.#positions.set(first.name, position);
    }
    return usable[position.next++ % usable.length] ?? first;
  }

  /** Chooses an instance at random, with a probability in proportion to its weight. */
  #byWeight(instances: readonly InstanceRecord[]): InstanceRecord | null {
    const total = instances.reduce((sum, { weight = defaultWeight }) => sum + weight, 0);
    let left = this.#random() * total;
    for (const instance of instances) {
      left -= instance.weight ?? defaultWeight;
      if (left < 0) return instance;
    }
    return instances[0] ?? null;
  }
}

function usableOf(instances: readonly InstanceRecord[]): Usable {
  const usable = chosenRecords(meantByName(instances), 'clients');
  return { usable, haveSameWeight: usable.every(({ weight }) => weight === usable[0]?.weight) };
}
