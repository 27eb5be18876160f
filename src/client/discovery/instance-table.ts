import { healthOrder } from '../../shared/replicated/maintenance.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

const none: readonly InstanceRecord[] = Object.freeze([]);

/** Stores instances by service. A returned list is immutable: after a change, the next read builds a new list. */
export class InstanceTable {
  readonly #services = new Map<string, Map<string, InstanceRecord>>();
  readonly #lists = new Map<string, readonly InstanceRecord[]>();
  #size = 0;

  /** The number of instances of all services. */
  get size(): number {
    return this.#size;
  }

  /** The sorted names of the services that have an instance. */
  get names(): readonly string[] {
    return [...this.#services.keys()].sort();
  }

  has(name: string): boolean {
    return this.#services.has(name);
  }

  find(name: string, id: string): InstanceRecord | null {
    return this.#services.get(name)?.get(id) ?? null;
  }

  some(name: string, fits: (record: InstanceRecord) => boolean): boolean {
    for (const record of this.#services.get(name)?.values() ?? none) if (fits(record)) return true;
    return false;
  }

  set(record: InstanceRecord): void {
    const { name, id } = record;
    let service = this.#services.get(name);
    if (!service) {
      service = new Map();
      this.#services.set(name, service);
    }
    if (!service.has(id)) this.#size++;
    service.set(id, frozen(record));
    this.#lists.delete(name);
  }

  delete(name: string, id: string): void {
    const service = this.#services.get(name);
    if (!service?.delete(id)) return;
    this.#size--;
    this.#lists.delete(name);
    if (service.size === 0) this.#services.delete(name);
  }

  /**
   * Returns the instances of one service in the registry's order: healthy instances first, draining instances last,
   * then by id.
   */
  get(name: string): readonly InstanceRecord[] {
    const known = this.#lists.get(name);
    if (known) return known;
    const service = this.#services.get(name);
    if (!service) return none;
    const list = Object.freeze([...service.values()].sort(byHealth));
    this.#lists.set(name, list);
    return list;
  }

  *[Symbol.iterator](): Generator<InstanceRecord, void> {
    for (const service of this.#services.values()) yield* service.values();
  }
}

/** Freezes a value deeply, because all readers share the same record. */
function frozen<T>(value: T): T {
  if (typeof value !== 'object' || value === null) return value;
  for (const each of Object.values(value)) frozen(each);
  return Object.freeze(value);
}

function byHealth(a: InstanceRecord, b: InstanceRecord): number {
  const draining = Number(a.draining ?? false) - Number(b.draining ?? false);
  return draining || healthOrder[a.status] - healthOrder[b.status] || (a.id < b.id ? -1 : 1);
}
