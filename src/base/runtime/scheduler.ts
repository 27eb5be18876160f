import type { Clock } from '../clock.ts';
import type { Eventually } from '../eventually.ts';
import { pace, type Sliced } from '../slices.ts';
import { afterConnections } from './arriving-connections.ts';
import { Backlog } from './backlog.ts';
import { FairQueue } from './fair-queue.ts';
import { systemClock } from './system-environment.ts';

const lanes = [
  /** Closed connections and cancelled calls. What frees memory must not wait behind what takes more. */
  'release',
  /** Bytes from clients. */
  'receive',
  /** Batches. A single heartbeat never waits. */
  'heartbeat',
  'monitoring',
  'request',
  'watch',
  /** Searches through all services, and further slices of a client's work. */
  'long',
  /** Slices of the member's own work. */
  'member',
] as const;

export type Lane = (typeof lanes)[number];

/** Time for all lanes together in one turn of the event loop. */
const turnMs = 10;

/** For whom work is done. */
export interface Requester {
  /** Work without a client is the member's own. */
  readonly client?: string | undefined;
  /** Called before each further slice. @throws Error when nobody waits for the result any more */
  readonly check?: (() => void) | undefined;
}

interface Queue {
  readonly waiting: FairQueue<() => void>;
  size: number;
  /** Of those that waited when this turn began. */
  due: number;
  /** In this turn. */
  usedMs: number;
}

const resolved = Promise.resolve();

/**
 * Divides each turn of the event loop, so that consensus never waits for a crowd. The lane that has used the least time is next,
 * and the clients in a lane take turns. Each lane does at least one piece of work in a turn.
 */
export class Scheduler {
  /** Has a ticket for all work that waits here and may be a heartbeat. */
  readonly backlog = new Backlog();
  readonly #clock: Clock;
  readonly #queues = Object.fromEntries(
    lanes.map((lane) => [lane, { waiting: new FairQueue(), size: 0, due: 0, usedMs: 0 }]),
  ) as Record<Lane, Queue>;
  /** The lanes that have yet to do their next piece. */
  #round: Queue[] = [];
  /** End of the time in this turn; `null` before its first work. */
  #untilMs: number | null = null;
  #end: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /** Whether this turn has time left. */
  hasTime(): boolean {
    if (this.#untilMs !== null) return this.#clock.monotonicMs() < this.#untilMs;
    this.#untilMs = this.#clock.monotonicMs() + turnMs;
    this.#clock.after(0, () => afterConnections(this.#nextTurn));
    return true;
  }

  hasWaiting(lane: Lane): boolean {
    return this.#queues[lane].size > 0;
  }

  /** Whether new work in this lane need not wait. */
  isFree(lane: Lane): boolean {
    return this.#queues[lane].size === 0 && this.hasTime();
  }

  /** Does the work now if the lane is free, and otherwise in a later turn. @param bytes that it has to process */
  run(lane: Lane, client: string, work: () => void, bytes = 0): void {
    if (this.isFree(lane)) work();
    else this.later(lane, client, work, bytes);
  }

  later(lane: Lane, client: string, work: () => void, bytes = 0): void {
    const queue = this.#queues[lane];
    const leave = lane === 'receive' || lane === 'heartbeat' ? this.backlog.enter(client, bytes) : null;
    const leaveAndWork = () => {
      leave?.();
      work();
    };
    queue.size++;
    queue.waiting.push(client, leave ? leaveAndWork : work);
    this.hasTime();
  }

  /** As `later`, for what follows the promise. Work that has waited needs it: thousands can continue together. */
  turn(lane: Lane, client = ''): Promise<void> {
    return new Promise((resolve) => this.later(lane, client, resolve));
  }

  /** Resolves in a later turn. @throws Error that `requester.check` throws */
  async next({ client, check }: Requester = {}): Promise<void> {
    await this.turn(client === undefined ? 'member' : 'long', client);
    check?.();
  }

  /** The first slice is done at once: what the work takes from its surroundings is of this moment. */
  inSlices<T>(work: Sliced<T>, requester?: Requester): Eventually<T> {
    const first = pace.slice(work, this.#clock, true);
    return first.done ? first.value : this.#furtherSlices(work, requester);
  }

  async #furtherSlices<T>(work: Sliced<T>, requester?: Requester): Promise<T> {
    for (;;) {
      await this.next(requester);
      const step = pace.slice(work, this.#clock);
      if (step.done) return step.value;
    }
  }

  /** Resolves at the end of this turn, for all who ask in it. */
  end(): Promise<void> {
    this.#end ??= new Promise((resolve) => {
      this.#clock.after(0, () => {
        this.#end = null;
        resolve();
      });
    });
    return this.#end;
  }

  readonly #nextTurn = (): void => {
    this.#untilMs = null;
    this.#round = Object.values(this.#queues).filter(({ size }) => size > 0);
    if (this.#round.length === 0) return;
    for (const queue of this.#round) {
      queue.due = queue.size;
      queue.usedMs = 0;
    }
    this.hasTime();
    this.#proceed();
  };

  #proceed(): void {
    // Not piece by piece: a slice takes as long as a hundred heartbeats, or as the ends of a hundred calls.
    const queue = this.#round.sort((a, b) => a.usedMs - b.usedMs).shift();
    if (!queue) return;
    const beganMs = this.#clock.monotonicMs();
    queue.size--;
    queue.waiting.shift()?.();
    if (--queue.due > 0 && this.hasTime()) this.#round.push(queue);
    const proceed = () => {
      queue.usedMs += this.#clock.monotonicMs() - beganMs;
      this.#proceed();
    };
    // So that the time counts in which the piece goes on: after a promise, or for sockets in the next tick.
    void resolved.then(queue === this.#queues.receive ? () => process.nextTick(proceed) : proceed);
  }
}

/** Shared by the member and the APIs of this process. */
export const processScheduler = new Scheduler(systemClock);
