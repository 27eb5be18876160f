import { Renewers } from './renewers.ts';

/** Leases age by at most this much during one round of the `Backlog`, however long the round takes. */
export const roundMs = 200;

/** A round that takes longer than this shows that heartbeats wait for so long that their clients may give up. */
const overloadedMs = 500;

/** A slow round, and the client that caused it, are remembered for this long. Members report once a second. */
const rememberedMs = 3_000;

/** How well a member keeps up with its clients' heartbeats. The member reports this to the leader. */
export interface LeaseProgress {
  /** The total time by which this process has allowed leases to age since it started. */
  readonly servedMs: number;
  /** The part of `servedMs` since the process last may have lost a heartbeat; infinite if it never did. */
  readonly cleanMs: number;
}

/** Counts the queued work of one client. Each piece of queued work holds a ticket: see `Backlog`. */
interface Line {
  readonly client: string | null;
  open: number;
  /** The number of open tickets that were taken before the current round began. The round waits for them. */
  awaited: number;
  /** How many more units of this client's work the current round waits for at most. */
  allowance: number;
}

/**
 * A ticket for work that may wait a little without harm. It slows the lease clock only if it is still open at `dueMs`.
 */
interface LaterTicket {
  readonly client: string | null;
  readonly bytes: number;
  readonly dueMs: number;
  leave: (() => void) | null;
}

/**
 * Measures time by finished work, so that leases age slowly while heartbeats wait in this process (docs/failures.md).
 *
 * Code that queues a heartbeat, or bytes that may be a heartbeat, takes a ticket, and returns it when the work leaves
 * the queue. A round ends when all tickets that were taken before it began have been returned. So a heartbeat passes
 * one queue in each round, however slow the process is. Each round lets leases age by at most `roundMs`.
 *
 * A round waits for only one unit of a client's work, and for one more unit for each of the client's leases that needs
 * a heartbeat. So a client cannot stop the clock with a long queue of its own, and gains nothing by renewing too often.
 */
export class Backlog implements LeaseProgress {
  #elapsedMs = 0;
  #servedMs = 0;
  #lostAtMs = Number.NEGATIVE_INFINITY;
  #round = 0;
  #roundLengthMs = 0;
  #lastRoundLengthMs = 0;
  /** The key `null` stands for the queues that all clients share. */
  readonly #lines = new Map<string | null, Line>();
  readonly #awaitedLines = new Set<Line>();
  readonly #laterTickets = new Set<LaterTicket>();
  readonly #renewers = new Renewers();
  #busiest = { client: '', atMs: 0 };
  #slowAtMs = Number.NEGATIVE_INFINITY;

  get servedMs(): number {
    return this.#servedMs;
  }

  get cleanMs(): number {
    return this.#servedMs - this.#lostAtMs;
  }

  /** Whether heartbeats have had to wait recently. Work that can be done later should leave the CPU time to them. */
  get isSlow(): boolean {
    return this.#elapsedMs - this.#slowAtMs <= rememberedMs;
  }

  /** The client that had most of the waiting work during a recent slow round; empty if there is no such client. */
  get busiestClient(): string {
    return this.#elapsedMs - this.#busiest.atMs <= rememberedMs ? this.#busiest.client : '';
  }

  /**
   * Takes a ticket for queued work, which slows the lease clock until the ticket is returned. Never keep a ticket while
   * you wait for the client.
   * @param client `null` for work that all clients share, and that no single client can make longer
   * @param bytes size of the waiting data; each KiB counts as another unit of work
   * @returns a function that returns the ticket; call it once
   */
  enter(client: string | null, bytes = 0): () => void {
    const round = this.#round;
    const line = this.#lines.get(client) ?? { client, open: 0, awaited: 0, allowance: 0 };
    if (line.open++ === 0) this.#lines.set(client, line);
    return () => {
      if (--line.open === 0) this.#lines.delete(client);
      if (round === this.#round) return;
      line.allowance -= 1 + bytes / 1024;
      if (--line.awaited === 0 || line.allowance <= 0) this.#awaitedLines.delete(line);
    };
  }

  /** Takes a ticket like `enter`, but the ticket slows the lease clock only if the work takes longer than `delayMs`. */
  enterAfter(delayMs: number, client: string | null, bytes = 0): () => void {
    if (delayMs <= 0) return this.enter(client, bytes);
    const ticket: LaterTicket = { client, bytes, dueMs: this.#elapsedMs + delayMs, leave: null };
    this.#laterTickets.add(ticket);
    return () => {
      if (ticket.leave) ticket.leave();
      else this.#laterTickets.delete(ticket);
    };
  }

  /** Notes that heartbeats failed because the cluster did not commit them in time. */
  lost(): void {
    this.#lostAtMs = this.#servedMs;
  }

  /**
   * Notes that the process discarded data that may have been a heartbeat. Any client can cause that, so it counts as a
   * lost heartbeat only under overload.
   */
  dropped(): void {
    if (Math.max(this.#roundLengthMs, this.#lastRoundLengthMs) > overloadedMs) this.lost();
  }

  tick(elapsedMs: number): void {
    this.#elapsedMs += elapsedMs;
    this.#roundLengthMs += elapsedMs;
    for (const ticket of this.#laterTickets) {
      if (ticket.dueMs > this.#elapsedMs) continue;
      this.#laterTickets.delete(ticket);
      ticket.leave = this.enter(ticket.client, ticket.bytes);
    }
    if (this.#awaitedLines.size === 0) this.#beginRound();
    else if (this.#roundLengthMs > roundMs) this.#noteSlowRound();
  }

  #beginRound(): void {
    this.#servedMs += Math.min(this.#roundLengthMs, roundMs);
    this.#lastRoundLengthMs = this.#roundLengthMs;
    this.#roundLengthMs = 0;
    this.#round++;
    for (const [client, line] of this.#lines) {
      line.awaited = line.open;
      line.allowance =
        client === null ? Number.POSITIVE_INFINITY : 1 + this.#renewers.dueLeasesOf(client, this.#servedMs);
      this.#awaitedLines.add(line);
    }
  }

  #noteSlowRound(): void {
    this.#slowAtMs = this.#elapsedMs;
    let total = 0;
    for (const { open } of this.#lines.values()) total += open;
    for (const { client, open } of this.#awaitedLines) {
      if (client !== null && open > total / 2) this.#busiest = { client, atMs: this.#elapsedMs };
    }
  }

  leasesOf(client: string): number {
    return this.#renewers.leasesOf(client);
  }

  /** Notes that a heartbeat of a client has arrived. A lease counts for the client that sent its latest heartbeat. */
  renewed(leaseId: number, client: string): void {
    this.#renewers.assign(leaseId, client);
  }

  /** Notes that a heartbeat has taken effect. Rounds wait for no further heartbeat of this lease for `forMs` of lease time. */
  refreshed(leaseId: number, forMs: number): void {
    this.#renewers.refresh(leaseId, this.#servedMs, forMs);
  }

  ended(leaseId: number): void {
    this.#renewers.remove(leaseId);
  }

  /** Call this when a snapshot has replaced the state: it is not known then which leases have ended. */
  forgetLeases(): void {
    this.#renewers.clear();
  }
}
