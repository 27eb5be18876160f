import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { SourceInstance } from '../../shared/replicated/sources/sources.ts';

export interface WantedInstance {
  readonly instance: SourceInstance;
  /** The instance as JSON. An instance with the same text needs no second put. */
  readonly json: string;
}

export function keyOf({ name, id }: InstanceKey): string {
  return `${name}/${id}`;
}

/**
 * The instances that the origin of a source has, in groups that can be replaced one at a time. An instance that moves
 * can be in two groups for a moment. It stays wanted until the last of them drops it.
 */
export class WantedState {
  readonly #groups = new Map<string, Set<string>>();
  /** Maps each instance to what each of its groups reports. The group that reported it first has priority. */
  readonly #reports = new Map<string, Map<string, WantedInstance>>();

  get size(): number {
    return this.#reports.size;
  }

  get(key: string): WantedInstance | undefined {
    return this.#reports.get(key)?.values().next().value;
  }

  keys(): Iterable<string> {
    return this.#reports.keys();
  }

  /** @returns the keys of all instances that may have changed */
  replaceAll(instances: Iterable<SourceInstance>, groupOf: (instance: SourceInstance) => string): readonly string[] {
    const groups = new Map<string, SourceInstance[]>([...this.#groups.keys()].map((group) => [group, []]));
    for (const instance of instances) {
      const group = groupOf(instance);
      if (!groups.get(group)?.push(instance)) groups.set(group, [instance]);
    }
    return [...groups].flatMap(([group, members]) => this.replaceGroup(group, members));
  }

  /** @returns the keys of all instances that may have changed */
  replaceGroup(group: string, instances: Iterable<SourceInstance>): readonly string[] {
    const keys = new Set<string>();
    for (const instance of instances) keys.add(this.add(group, instance));
    const dropped = [...(this.#groups.get(group) ?? [])].filter((key) => !keys.has(key));
    for (const key of dropped) this.drop(group, key);
    return [...keys, ...dropped];
  }

  /**
   * Adds an instance to a group, or replaces it there.
   * @returns the key of the instance
   */
  add(group: string, instance: SourceInstance): string {
    const key = keyOf(instance);
    const reports = this.#reports.get(key) ?? new Map<string, WantedInstance>();
    this.#reports.set(key, reports.set(group, { instance, json: JSON.stringify(instance) }));
    this.#groups.set(group, (this.#groups.get(group) ?? new Set<string>()).add(key));
    return key;
  }

  drop(group: string, key: string): void {
    const [reports, keys] = [this.#reports.get(key), this.#groups.get(group)];
    if (reports?.delete(group) && reports.size === 0) this.#reports.delete(key);
    if (keys?.delete(key) && keys.size === 0) this.#groups.delete(group);
  }
}
