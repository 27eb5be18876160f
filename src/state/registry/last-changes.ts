import type { EventHeader } from '../../shared/replicated/instance-header.ts';

/** The form in which a snapshot stores `LastChanges`. All numbers are revisions. */
export interface StoredChanges {
  /** Changes before this revision are unknown, because tracking began here, or because a removal was forgotten. */
  readonly since: number;
  /** The revision of the last change, not counting changes that affected only a status. */
  readonly registrations: number;
  /** The latest revision at which any service lost its last instance. */
  readonly extinction: number;
  /**
   * The revision of the last change for each service where that change was a removal or a name event. For the other
   * services, one of their instances carries that revision.
   */
  readonly removals: readonly (readonly [service: string, revision: number])[];
}

/** The number of remembered removals is limited, because all of them are stored in the header line of a snapshot. */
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

  /**
   * Returns the revision of the last change of a service, or a later revision if the exact one is unknown.
   * @param listedRevision the greatest revision of the service's instances, or `undefined` if it has no instances
   */
  ofService(name: string, listedRevision: number | undefined): number {
    return Math.max(this.#since, this.#removals.get(name) ?? listedRevision ?? this.#extinction);
  }

  note({
    type,
    revision,
    instance,
    serviceSize,
  }: Pick<EventHeader, 'type' | 'revision' | 'instance' | 'serviceSize'>): void {
    if (type !== 'status') this.#registrations = revision;
    const { name } = instance.registration;
    const isRemoval = type === 'deregistered' || type === 'expired';
    if (isRemoval || serviceSize === 0) this.noteRevision(name, revision, serviceSize !== 0);
    else this.#removals.delete(name);
  }

  /** Notes a change of a service whose revision none of its instances carries. */
  noteRevision(service: string, revision: number, isListed: boolean): void {
    this.#removals.delete(service);
    if (isListed) this.#removals.set(service, revision);
    else this.#extinction = revision;
    if (this.#removals.size <= maxRemovals) return;
    const [oldest, oldestRevision] = this.#removals.entries().next().value ?? ['', 0];
    this.#removals.delete(oldest);
    this.#since = oldestRevision;
  }

  /** Works like `note` for a change of status. */
  noteStatus(service: string): void {
    if (this.#removals.size > 0) this.#removals.delete(service);
  }

  stored(): StoredChanges {
    const removals = [...this.#removals];
    return { since: this.#since, registrations: this.#registrations, extinction: this.#extinction, removals };
  }
}
