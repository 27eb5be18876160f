import type { RegistryEvent } from '../model/machine.ts';

/** As a snapshot has it. All numbers are revisions. */
export interface StoredChanges {
  /** What happened before is not known: the feature level rose, or a removal was forgotten. */
  readonly since: number;
  /** Of the last change that was not only one of status. */
  readonly registrations: number;
  /** When a service last lost its last instance. */
  readonly extinction: number;
  /** Of each listed service whose last change was a removal. Otherwise one of its instances has the revision. */
  readonly removals: readonly (readonly [service: string, revision: number])[];
}

/** They are part of the first line of a snapshot. */
const maxRemovals = 5_000;

/** The revisions of the last changes, which blocking queries of Consul's API use as their index. */
export class LastChanges {
  #since: number;
  #registrations: number;
  #extinction: number;
  readonly #removals: Map<string, number>;

  constructor({
    since,
    registrations = since,
    extinction = since,
    removals,
  }: Partial<StoredChanges> & { since: number }) {
    this.#since = since;
    this.#registrations = registrations;
    this.#extinction = extinction;
    this.#removals = new Map(removals);
  }

  get registrations(): number {
    return this.#registrations;
  }

  /** @param listedRevision the greatest of its instances; `undefined` if it has none */
  ofService(name: string, listedRevision: number | undefined): number {
    return Math.max(this.#since, this.#removals.get(name) ?? listedRevision ?? this.#extinction);
  }

  note({ type, revision, instance, serviceSize }: RegistryEvent): void {
    if (type !== 'status') this.#registrations = revision;
    if (serviceSize === 0) this.#extinction = revision;
    const isRemoval = type === 'deregistered' || type === 'expired';
    this.#removals.delete(instance.registration.name);
    if (isRemoval && serviceSize !== 0) this.#removals.set(instance.registration.name, revision);
    if (this.#removals.size <= maxRemovals) return;
    const [oldest, oldestRevision] = this.#removals.entries().next().value ?? ['', 0];
    this.#removals.delete(oldest);
    this.#since = oldestRevision;
  }

  stored(): StoredChanges {
    const removals = [...this.#removals];
    return { since: this.#since, registrations: this.#registrations, extinction: this.#extinction, removals };
  }
}
