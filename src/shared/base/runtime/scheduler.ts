import type { Clock } from '../clock.ts';
import type { Eventually } from '../eventually.ts';
import { type Sliced, slice } from '../slices.ts';
import { afterConnections } from './arriving-connections.ts';
import { Backlog } from './backlog.ts';
import { FairQueue } from './fair-queue.ts';
import { systemClock } from './system-facilities.ts';

const lanes = [
  /**
   * This lane cleans up closed connections and cancelled calls. Work that frees memory must not wait behind work that
   * needs more.
   */
  'release',
  /** This lane parses the bytes that arrive from clients. */
  'receive',
  /** This lane handles batches and streams of heartbeats. A call with a single heartbeat is never queued. */
  'heartbeat',
  'monitoring',
  'request',
  'watch',
  /** This lane runs searches through all services, and each further slice of a client's long work. */
  'long',
  /** This lane runs the slices of the member's own background work. */
  'member',
] as const;

export type Lane = (typeof lanes)[number];

/** Time for all lanes together in one iteration of the event loop. */
const iterationMs = 10;

/** The client on whose behalf the scheduler runs a piece of work. */
export interface Requester {
  /** The address of the client. It is absent for the member's own work. */
  readonly client?: string | undefined;
  /**
   * The scheduler calls this before each further slice.
   * @throws Error to abort the work when nobody waits for its result any more
   */
  readonly check?: (() => void) | undefined;
}

interface Queue {
  readonly waiting: FairQueue<() => void>;
  size: number;
  /** How many of the items that were queued when this iteration of the event loop began have not run yet. */
  due: number;
  /** The time that this lane has used in the current iteration of the event loop. */
  usedMs: number;
}

const resolved = Promise.resolve();

const laneOfLongWork = (client: string | undefined): Lane => (client === undefined ? 'member' : 'long');

/**
 * Limits the work in each iteration of the event loop, so that many clients cannot delay Raft. Work is queued in lanes, one
 * for each kind of work. The lane that has used the least time runs next, and the clients in a lane are served
 * round-robin. Long work gets the time that the other lanes leave, but each lane runs at least one piece in an iteration.
 */
export class Scheduler {
  /** Tracks all queued work that may be a heartbeat, so that leases age slowly while such work waits. */
  readonly backlog = new Backlog();
  readonly #clock: Clock;
  readonly #queues = Object.fromEntries(
    lanes.map((lane) => [lane, { waiting: new FairQueue(), size: 0, due: 0, usedMs: 0 }]),
  ) as Record<Lane, Queue>;
  /** The pieces of work in all lanes. Most iterations of a calm member have none, and need not look at each lane. */
  #queued = 0;
  /** The lanes that may still run a piece of work in this iteration of the event loop. */
  #round: Queue[] = [];
  /** When the time budget of this iteration of the event loop ends; `null` before the iteration's first work. */
  #untilMs: number | null = null;
  #end: Promise<void> | null = null;

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  /**
   * Returns whether this iteration of the event loop has time left. The first call in an iteration starts the iteration's time budget.
   */
  hasTime(): boolean {
    if (this.#untilMs !== null) return this.#clock.monotonicMs() < this.#untilMs;
    this.#untilMs = this.#clock.monotonicMs() + iterationMs;
    this.#clock.after(0, () => afterConnections(this.#nextIteration));
    return true;
  }

  hasWaiting(lane: Lane): boolean {
    return this.#queues[lane].size > 0;
  }

  /** Returns whether new work in this lane can run at once. */
  isFree(lane: Lane): boolean {
    return this.#queues[lane].size === 0 && this.hasTime();
  }

  /**
   * Works like `isFree` for one of many callers that a shared promise has woken. They all ask before the first of them has
   * finished, so the time that each will need is taken from this iteration in advance.
   */
  book(lane: Lane, expectedMs: number): boolean {
    if (!this.isFree(lane)) return false;
    this.#untilMs = (this.#untilMs as number) - expectedMs;
    return true;
  }

  /**
   * Runs the work now if the lane is free, and otherwise in a later iteration of the event loop.
   * @param bytes the size of the data that the work has to process
   */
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
    this.#queued++;
    queue.waiting.push(client, leave ? leaveAndWork : work);
    this.hasTime();
  }

  /**
   * Resolves when the lane serves this client in a later iteration of the event loop. Await it after a shared wait, because
   * thousands of callers could otherwise continue in the same iteration.
   */
  waitInLane(lane: Lane, client = ''): Promise<void> {
    return new Promise((resolve) => this.later(lane, client, resolve));
  }

  /**
   * Resolves in a later iteration of the event loop, when the next slice of long work may run.
   * @throws Error that `requester.check` throws
   */
  async next({ client, check }: Requester = {}): Promise<void> {
    await this.waitInLane(laneOfLongWork(client), client);
    check?.();
  }

  /**
   * Works like `next`, but resolves in this iteration of the event loop if the lane is free. It suits work of many short steps,
   * each of which costs less than an iteration.
   */
  async whenFree(requester: Requester = {}): Promise<void> {
    if (this.isFree(laneOfLongWork(requester.client))) requester.check?.();
    else await this.next(requester);
  }

  /**
   * Runs long work in slices. The first slice runs at once, so the work sees the state as it is at the time of the
   * call.
   */
  inSlices<T>(work: Sliced<T>, requester?: Requester): Eventually<T> {
    const first = slice.run(work, this.#clock, true);
    return first.done ? first.value : this.#furtherSlices(work, requester);
  }

  async #furtherSlices<T>(work: Sliced<T>, requester?: Requester): Promise<T> {
    for (;;) {
      await this.next(requester);
      const step = slice.run(work, this.#clock);
      if (step.done) return step.value;
    }
  }

  /** Runs the member's own sliced work after a delay. */
  inSlicesAfter(delayMs: number, work: Sliced<void>): void {
    this.#clock.after(delayMs, () => void this.inSlices(work));
  }

  /** Resolves at the end of this iteration of the event loop. All callers in one iteration share the same promise. */
  end(): Promise<void> {
    this.#end ??= new Promise((resolve) => {
      this.#clock.after(0, () => {
        this.#end = null;
        resolve();
      });
    });
    return this.#end;
  }

  readonly #nextIteration = (): void => {
    this.#untilMs = null;
    if (this.#queued === 0) return;
    this.#round = Object.values(this.#queues).filter(({ size }) => size > 0);
    for (const queue of this.#round) {
      queue.due = queue.size;
      // Long work runs last, because one of its pieces can use up the iteration.
      queue.usedMs = queue === this.#queues.long || queue === this.#queues.member ? iterationMs : 0;
    }
    this.hasTime();
    this.#proceed();
  };

  #proceed(): void {
    // Lanes are ordered by used time and not by number of items, because one slice takes as long as a hundred
    // heartbeats.
    const queue = this.#round.sort((a, b) => a.usedMs - b.usedMs).shift();
    if (!queue) return;
    const beganMs = this.#clock.monotonicMs();
    queue.size--;
    this.#queued--;
    queue.waiting.shift()?.();
    if (--queue.due > 0 && this.hasTime()) this.#round.push(queue);
    const proceed = () => {
      queue.usedMs += this.#clock.monotonicMs() - beganMs;
      this.#proceed();
    };
    // The work may continue after any number of promises. The next tick comes after all of them, so their time is
    // charged to this lane, and not to the lane that runs next.
    void resolved.then(() => process.nextTick(proceed));
  }
}

/** The scheduler that the member and the APIs of this process share. */
export const processScheduler = new Scheduler(systemClock);
