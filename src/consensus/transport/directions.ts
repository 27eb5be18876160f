import type { NodeId } from '../raft/types.ts';

/**
 * A map from a pair of sender and receiver to a value that is created on first use. It nests two maps, so that a lookup
 * builds no string key.
 */
export class Directions<T> {
  readonly #make: () => T;
  readonly #bySender = new Map<NodeId, Map<NodeId, T>>();

  constructor(make: () => T) {
    this.#make = make;
  }

  get(from: NodeId, to: NodeId): T {
    let byReceiver = this.#bySender.get(from);
    if (!byReceiver) {
      byReceiver = new Map();
      this.#bySender.set(from, byReceiver);
    }
    let found = byReceiver.get(to);
    if (found === undefined) {
      found = this.#make();
      byReceiver.set(to, found);
    }
    return found;
  }

  *[Symbol.iterator](): Iterator<T> {
    for (const byReceiver of this.#bySender.values()) yield* byReceiver.values();
  }
}
