/** The most lease time that one round is worth, however long it took. */
export const roundMs = 200;

/** A round that takes longer shows that heartbeats wait for so long that their clients may give up. */
const overloadedMs = 500;

/** A member's progress, which it reports to its leader. */
export interface Served {
  /** Lease time that the process has earned since it started. */
  readonly servedMs: number;
  /** The part of it since a heartbeat may have been lost; infinite if none was. */
  readonly cleanMs: number;
}

/** The tickets of one client. */
interface Line {
  open: number;
  /** Those from before the current round. */
  awaited: number;
  /** Work for which the current round still waits. */
  allowance: number;
}

/**
 * Measures time in finished work. Whatever queues a heartbeat, or bytes that may be one, holds a ticket. A round ends when the
 * tickets from before it are back, so a heartbeat passes one queue in each round, however slow the member is.
 *
 * A round waits only for one unit of a client's work, and one more for each lease that the client renews here. So a client
 * cannot stop the clock with a queue of its own making. See docs/overload.md.
 */
export class Backlog implements Served {
  #servedMs = 0;
  #lostAtMs = Number.NEGATIVE_INFINITY;
  #round = 0;
  #roundLengthMs = 0;
  #lastRoundLengthMs = 0;
  /** `null`: queues that all clients share. */
  readonly #lines = new Map<string | null, Line>();
  readonly #awaitedLines = new Set<Line>();
  readonly #renewerOf = new Map<number, Renewer>();
  readonly #renewers = new Map<string, Renewer>();

  get servedMs(): number {
    return this.#servedMs;
  }

  get cleanMs(): number {
    return this.#servedMs - this.#lostAtMs;
  }

  /**
   * Takes a ticket. Never hold one while you wait for the client.
   * @param client `null` for work that all clients share, and that none of them can make longer
   * @param bytes that wait; each KiB is another unit of work
   * @returns gives the ticket back; call it once
   */
  enter(client: string | null, bytes = 0): () => void {
    const round = this.#round;
    const line = this.#lines.get(client) ?? { open: 0, awaited: 0, allowance: 0 };
    if (line.open++ === 0) this.#lines.set(client, line);
    return () => {
      if (--line.open === 0) this.#lines.delete(client);
      if (round === this.#round) return;
      line.allowance -= 1 + bytes / 1024;
      if (--line.awaited === 0 || line.allowance <= 0) this.#awaitedLines.delete(line);
    };
  }

  /** Heartbeats failed because the cluster did not commit them in time. */
  lost(): void {
    this.#lostAtMs = this.#servedMs;
  }

  /** Something was discarded that may have been a heartbeat. Any client can cause that, so it counts only under overload. */
  dropped(): void {
    if (Math.max(this.#roundLengthMs, this.#lastRoundLengthMs) > overloadedMs) this.lost();
  }

  tick(elapsedMs: number): void {
    this.#roundLengthMs += elapsedMs;
    if (this.#awaitedLines.size > 0) return;
    this.#servedMs += Math.min(this.#roundLengthMs, roundMs);
    this.#lastRoundLengthMs = this.#roundLengthMs;
    this.#roundLengthMs = 0;
    this.#round++;
    for (const [client, line] of this.#lines) {
      line.awaited = line.open;
      line.allowance = client === null ? Number.POSITIVE_INFINITY : 1 + this.leasesOf(client);
      this.#awaitedLines.add(line);
    }
  }

  leasesOf(client: string): number {
    return this.#renewers.get(client)?.leases ?? 0;
  }

  /** A lease counts for the client that renewed it last. */
  renewed(leaseId: number, client: string): void {
    if (this.#renewerOf.get(leaseId)?.client === client) return;
    this.ended(leaseId);
    const renewer = this.#renewers.get(client) ?? { client, leases: 0 };
    if (renewer.leases++ === 0) this.#renewers.set(client, renewer);
    this.#renewerOf.set(leaseId, renewer);
  }

  ended(leaseId: number): void {
    const renewer = this.#renewerOf.get(leaseId);
    if (!renewer) return;
    this.#renewerOf.delete(leaseId);
    if (--renewer.leases === 0) this.#renewers.delete(renewer.client);
  }

  /** A snapshot replaced the state, so it is not known which leases have ended. */
  forgetLeases(): void {
    this.#renewerOf.clear();
    this.#renewers.clear();
  }
}

interface Renewer {
  readonly client: string;
  leases: number;
}
