import type { Finding } from '../../model/advice/findings.ts';
import { finding } from '../../model/advice/sentences.ts';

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
  findingFor(member: string): Finding | null {
    const clients = this.#recentClients;
    return clients.length === 0 ? null : finding('heartbeats-rejected', [member], this.#count, clients);
  }
}
