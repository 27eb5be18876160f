import { processBudget } from '../../shared/base/runtime/memory-budget.ts';
import type { InstanceRecord, Registration } from '../../shared/replicated/records.ts';

/** The fields of a record that change only with a new registration, besides those of the registration itself. */
type Lease = Pick<InstanceRecord, 'registered_at' | 'lease_id'>;

/** The estimated memory of a cache entry, without its encoding. */
const bytesPerEntry = 250;

/**
 * Caches what is encoded from the registration of a record. Heartbeats and changes of status do not change it, so it is
 * encoded once for each registration instead of once for each response. A full cache is emptied, and fills again with
 * the registrations that are still read.
 */
export class RegistrationMemory<T extends string | Uint8Array> {
  readonly #make: (registration: Registration, lease: Lease) => T;
  readonly #maxBytes: number;
  /** The key is the `interfaces` object, because it is immutable and belongs to one registration. */
  #known = new WeakMap<Registration['interfaces'], { readonly of: Registration & Lease; readonly made: T }>();
  /** The estimated memory of all entries that were added to `#known`, including those whose registrations are gone. */
  #bytes = 0;

  /** @param make encodes a registration; it receives only the registration's fields, in the order of a record */
  constructor(make: (registration: Registration, lease: Lease) => T, maxBytes = processBudget.encodings) {
    this.#maxBytes = maxBytes;
    this.#make = make;
  }

  of(record: InstanceRecord): T {
    const known = this.#known.get(record.interfaces);
    if (known && isSame(known.of, record)) return known.made;
    const { name, id, version, interfaces, metadata, ttl, registered_at, lease_id } = record;
    const registration = { name, id, version, interfaces, metadata, ttl };
    const lease = { registered_at, lease_id };
    const made = this.#make(registration, lease);
    const bytes = bytesPerEntry + made.length;
    this.#bytes += bytes;
    if (this.#bytes > this.#maxBytes) {
      this.#known = new WeakMap();
      this.#bytes = bytes;
    }
    this.#known.set(interfaces, { of: Object.assign({}, registration, lease), made });
    return made;
  }
}

/** Compares `metadata` by reference, because all records of one registration share that object. */
function isSame(a: Registration & Lease, b: Registration & Lease): boolean {
  return (
    a.lease_id === b.lease_id &&
    a.registered_at === b.registered_at &&
    a.metadata === b.metadata &&
    a.ttl === b.ttl &&
    a.id === b.id &&
    a.name === b.name &&
    a.version === b.version
  );
}
