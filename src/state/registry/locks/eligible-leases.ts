import { lowerBound } from '../../../shared/replicated/collections/sorted-keys.ts';

/** The lease ids of the candidates that can lead. They are kept sorted, so that an election need not search the oldest. */
export class EligibleLeases {
  readonly #ids: number[] = [];

  get ascending(): readonly number[] {
    return this.#ids;
  }

  add(leaseId: number): void {
    const position = lowerBound(this.#ids, leaseId);
    if (this.#ids[position] !== leaseId) this.#ids.splice(position, 0, leaseId);
  }

  delete(leaseId: number): void {
    const position = lowerBound(this.#ids, leaseId);
    if (this.#ids[position] === leaseId) this.#ids.splice(position, 1);
  }
}
