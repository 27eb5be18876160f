/**
 * The time until which a lease is fresh is rounded down to a multiple of this, so that a client has only a few cohorts.
 */
const stepMs = 250;

/** A group of one client's leases that all need no heartbeat until the same time. */
interface Cohort {
  readonly renewer: Renewer;
  readonly freshUntilMs: number;
  size: number;
}

interface Renewer {
  readonly client: string;
  leases: number;
  /** The client's groups of recently renewed leases. Expired groups are dropped when a new group is added. */
  cohorts: readonly Cohort[];
}

/**
 * Remembers which client renews each lease at this process. A lease is fresh for a while after its renewal: it needs no heartbeat
 * yet, so the lease clock need not wait for one. All times are on the clock of the `Backlog`.
 */
export class Renewers {
  readonly #cohortOf = new Map<number, Cohort>();
  readonly #byClient = new Map<string, Renewer>();

  leasesOf(client: string): number {
    return this.#byClient.get(client)?.leases ?? 0;
  }

  /** Returns how many of the client's leases need a heartbeat, because they were not renewed recently. */
  dueLeasesOf(client: string, nowMs: number): number {
    const renewer = this.#byClient.get(client);
    if (!renewer) return 0;
    return renewer.cohorts.reduce(
      (due, { freshUntilMs, size }) => due - (freshUntilMs > nowMs ? size : 0),
      renewer.leases,
    );
  }

  /** Attributes a lease to the client that sent its latest heartbeat. */
  assign(leaseId: number, client: string): void {
    if (this.#cohortOf.get(leaseId)?.renewer.client === client) return;
    this.remove(leaseId);
    const renewer = this.#byClient.get(client) ?? { client, leases: 0, cohorts: [] };
    if (renewer.leases++ === 0) this.#byClient.set(client, renewer);
    this.#cohortOf.set(leaseId, { renewer, freshUntilMs: 0, size: 1 });
  }

  refresh(leaseId: number, nowMs: number, forMs: number): void {
    const before = this.#cohortOf.get(leaseId);
    const freshUntilMs = Math.floor((nowMs + forMs) / stepMs) * stepMs;
    if (!before || before.freshUntilMs === freshUntilMs) return;
    const { renewer } = before;
    let cohort = renewer.cohorts.findLast((each) => each.freshUntilMs === freshUntilMs);
    if (!cohort) {
      cohort = { renewer, freshUntilMs, size: 0 };
      renewer.cohorts = [...renewer.cohorts.filter((each) => each.freshUntilMs > nowMs), cohort];
    }
    before.size--;
    cohort.size++;
    this.#cohortOf.set(leaseId, cohort);
  }

  remove(leaseId: number): void {
    const cohort = this.#cohortOf.get(leaseId);
    if (!cohort) return;
    this.#cohortOf.delete(leaseId);
    cohort.size--;
    if (--cohort.renewer.leases === 0) this.#byClient.delete(cohort.renewer.client);
  }

  clear(): void {
    this.#cohortOf.clear();
    this.#byClient.clear();
  }
}
