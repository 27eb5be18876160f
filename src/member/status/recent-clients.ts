/** A client counts as recovered when it has not had the problem for this long. */
const usualQuietMs = 60_000;

/** A rejected gRPC client waits for up to 144 s before it opens its next xDS stream. */
export const xdsQuietMs = 180_000;

/**
 * Several addresses are kept, because with room for only one, any client could hide the others that have the problem.
 */
const maxClients = 5;

/**
 * The last few clients that had some problem, such as a heartbeat without a valid token. Any client can cause such a problem, so
 * it appears only in the status: it raises no alert, and is no failure in the metrics.
 */
export class RecentClients {
  readonly #nowMs: () => number;
  readonly #quietMs: number;
  #count = 0;
  /** When each client had the problem last, with the most recent client last. */
  readonly #lastMs = new Map<string, number>();

  constructor(nowMs: () => number, quietMs = usualQuietMs) {
    this.#quietMs = quietMs;
    this.#nowMs = nowMs;
  }

  add(client: string): void {
    this.#count = this.clients.length > 0 ? this.#count + 1 : 1;
    this.#lastMs.delete(client);
    this.#lastMs.set(client, this.#nowMs());
    const [oldest = ''] = this.#lastMs.keys();
    if (this.#lastMs.size > maxClients) this.#lastMs.delete(oldest);
  }

  /** How often the problem has occurred since the last quiet period, in which no client had it. */
  get count(): number {
    return this.#count;
  }

  /** The clients that had the problem and do not count as recovered yet. */
  get clients(): readonly string[] {
    const sinceMs = this.#nowMs() - this.#quietMs;
    return [...this.#lastMs].flatMap(([client, lastMs]) => (lastMs > sinceMs ? client : []));
  }
}
