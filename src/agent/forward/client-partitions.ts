import type { Facilities } from '../../client/calls/facilities.ts';
import { type ClientPartition, countsAsCut } from '../../shared/model/client-partition.ts';

/**
 * Finds the times in which the agent's heartbeats and registrations did not reach the registry. Lookups cannot show that,
 * because a member that is cut off together with the agent still serves them.
 */
export class ClientPartitions {
  readonly #facilities: Facilities;
  #servedAtMs: number;
  #isFailing = false;
  #ended: ClientPartition | null = null;

  constructor(facilities: Facilities) {
    this.#facilities = facilities;
    this.#servedAtMs = facilities.monotonicMs();
  }

  /** The latest cut. If it still lasts, its end is the present. */
  get latest(): ClientPartition | null {
    const cut = { fromMs: this.#servedAtMs, untilMs: this.#facilities.monotonicMs() };
    return this.#isFailing && countsAsCut(cut) ? cut : this.#ended;
  }

  /** Takes over the latest cut of the agent's previous process. */
  restore(cut: ClientPartition): void {
    this.#ended ??= cut;
  }

  /** Notes the outcome of one attempt. */
  note(isServed: boolean): void {
    if (isServed) {
      this.#ended = this.latest;
      this.#servedAtMs = this.#facilities.monotonicMs();
    }
    this.#isFailing = !isServed;
  }
}
