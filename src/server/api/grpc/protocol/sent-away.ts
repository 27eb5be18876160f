/** xDS clients connect again after about a second. */
const rememberedMs = 5_000;

/**
 * Remembers the clients that should use another member. A gRPC client always connects to the first address of its list
 * that accepts it, so the member must also refuse the client's next connection.
 */
export class SentAway {
  readonly #byClient = new Map<string, { connections: number; untilMs: number }>();

  add(client: string): void {
    const connections = this.#dueOf(client) + 1;
    this.#byClient.set(client, { connections, untilMs: performance.now() + rememberedMs });
  }

  /** Returns true once for each `add`, so that other programs with the same address can still connect. */
  refuses(client: string): boolean {
    const entry = this.#byClient.get(client);
    if (!entry || this.#dueOf(client) === 0) return false;
    entry.connections--;
    return true;
  }

  forgetOld(): void {
    for (const client of this.#byClient.keys()) if (this.#dueOf(client) === 0) this.#byClient.delete(client);
  }

  #dueOf(client: string): number {
    const entry = this.#byClient.get(client);
    return entry && entry.untilMs > performance.now() ? entry.connections : 0;
  }
}
