import { names } from '../../model/advice/advice-text.ts';

/** After this time without another one, the problem is solved. */
const quietMs = 60_000;

/** A single address would let anybody hide the services that have an old token. */
const maxClients = 5;

/**
 * Heartbeats without a valid token. Anybody can send them, so they appear only in the status: they raise no alert, and are not
 * failures in the metrics.
 */
export class RejectedHeartbeats {
  readonly #nowMs: () => number;
  #count = 0;
  /** Time of the last heartbeat of each client, the most recent client last. */
  readonly #lastMs = new Map<string, number>();

  constructor(nowMs: () => number) {
    this.#nowMs = nowMs;
  }

  add(client: string): void {
    this.#count = this.#recentClients.length > 0 ? this.#count + 1 : 1;
    this.#lastMs.delete(client);
    this.#lastMs.set(client, this.#nowMs());
    const [oldest = ''] = this.#lastMs.keys();
    if (this.#lastMs.size > maxClients) this.#lastMs.delete(oldest);
  }

  get #recentClients(): readonly string[] {
    const sinceMs = this.#nowMs() - quietMs;
    return [...this.#lastMs].flatMap(([client, lastMs]) => (lastMs > sinceMs ? client : []));
  }

  /** `null` without any in the last minute. */
  get advice(): string | null {
    const clients = this.#recentClients;
    if (clients.length === 0) return null;
    const heartbeats = this.#count === 1 ? 'a heartbeat' : `${this.#count} heartbeats`;
    return (
      `This member rejected ${heartbeats} with 401, most recently from ${names(clients)}. If one of your services runs there, it has no token or an old one, and its ` +
      'instances are removed. Let all members accept the old token too, until all services have the new one, unless the old token was leaked: see "Replace the token" in docs/security.md.'
    );
  }
}
