interface Line<T> {
  items: (T | undefined)[];
  /**
   * The index of the oldest item. `Array.shift` would move all other items: 200 calls took 20 ms with 200,000 items.
   */
  next: number;
}

/** A client's array is compacted only when more than this many of its slots have been consumed. */
const maxFree = 1_000;

/**
 * A queue that serves its clients round-robin, however many items each has queued. The items of one client stay in
 * order.
 */
export class FairQueue<T> {
  readonly #byClient = new Map<string, Line<T>>();

  get isEmpty(): boolean {
    return this.#byClient.size === 0;
  }

  /** What `shift` returns next. */
  get first(): T | undefined {
    for (const { items, next } of this.#byClient.values()) return items[next];
    return undefined;
  }

  push(client: string, item: T): void {
    const line = this.#byClient.get(client);
    if (line) line.items.push(item);
    else this.#byClient.set(client, { items: [item], next: 0 });
  }

  /** @param staysWithClient if true, the same client is served again by the next call */
  shift(staysWithClient = false): T | undefined {
    for (const [client, line] of this.#byClient) {
      const item = line.items[line.next];
      line.items[line.next++] = undefined;
      const isEmpty = line.next === line.items.length;
      if (isEmpty) this.#byClient.delete(client);
      else if (!staysWithClient && this.#byClient.size > 1) {
        // A map keeps the order of insertion, so this client is now behind all others.
        this.#byClient.delete(client);
        this.#byClient.set(client, line);
      }
      if (line.next > maxFree && line.next > line.items.length / 2) {
        line.items = line.items.slice(line.next);
        line.next = 0;
      }
      return item;
    }
    return undefined;
  }
}
