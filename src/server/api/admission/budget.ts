import type { Eventually } from '../../../shared/base/eventually.ts';
import { heapLimitBytes } from '../../../shared/base/runtime/process-heap.ts';
import { SharedLimit } from '../../../shared/base/runtime/shared-limit.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { HeapGuard } from './heap-guard.ts';
import { HeldMemory } from './held-memory.ts';

export type CallLane = 'heartbeat' | 'monitoring' | 'request' | 'watch';

export interface LaneSize {
  /** How many calls can be in progress in the lane at the same time. */
  readonly places: number;
  readonly bytes: number;
}

export interface BudgetSizes extends Readonly<Record<CallLane, LaneSize>> {
  /** The memory for long responses that are being built. Further long responses wait until there is room. */
  readonly responseBytes: number;
  /** The memory for incomplete requests and unread responses. When it is exceeded, connections are closed. */
  readonly heldBytes: number;
}

const mebibyte = 1024 * 1024;

/** Returns the shares of the heap that the requests of clients may use. */
export function budgetSizes(heapBytes: number): BudgetSizes {
  return {
    heartbeat: { places: 32_768, bytes: heapBytes / 8 },
    monitoring: { places: 10_000, bytes: heapBytes / 32 },
    request: { places: 10_000, bytes: heapBytes / 8 },
    watch: { places: 10_000, bytes: heapBytes / 3 },
    responseBytes: Math.min(32 * mebibyte, heapBytes / 16),
    heldBytes: Math.min(64 * mebibyte, heapBytes / 8),
  };
}

/** The estimated memory of a call without its headers and body. The figure for a watch includes its connection. */
const bytesPerCall: Readonly<Record<CallLane, number>> = {
  heartbeat: 6 * 1024,
  monitoring: 8 * 1024,
  request: 8 * 1024,
  watch: 14 * 1024,
};

/** A response of at least this size must wait for room in the budget before it is built. */
export const longBytes = 16 * 1024;

/** One call or response counts as at most this share of its limit, so that even a very large one can be served. */
const maxOfLane = 1 / 4;

interface Lane {
  readonly name: CallLane;
  readonly memory: SharedLimit;
  /** The least memory that a call counts for. This minimum limits the number of calls in the lane. */
  readonly placeBytes: number;
}

/**
 * Limits the memory that clients use in this process, on all ports together. No lane can use the memory of another
 * lane, and one client can use at most half of what the other clients leave free.
 */
export class Budget {
  readonly held: HeldMemory;
  readonly responses: Responses;
  /** The guard closes connections if the heap fills up although the estimates are within the budget. */
  readonly guard: HeapGuard;
  readonly #lanes: Readonly<Record<CallLane, Lane>>;

  /** @param heldTimeoutMs the time after which a client that stops sending or reading is disconnected */
  constructor(given: Partial<BudgetSizes> = {}, heldTimeoutMs?: number) {
    const sizes = { ...budgetSizes(heapLimitBytes), ...given };
    const lane = (name: CallLane): Lane => {
      const { places, bytes } = sizes[name];
      const placeBytes = Math.floor(bytes / places);
      return { name, placeBytes, memory: new SharedLimit(placeBytes * places) };
    };
    this.#lanes = {
      heartbeat: lane('heartbeat'),
      monitoring: lane('monitoring'),
      request: lane('request'),
      watch: lane('watch'),
    };
    this.held = new HeldMemory(sizes.heldBytes, heldTimeoutMs);
    this.responses = new Responses(sizes.responseBytes);
    this.guard = new HeapGuard(this.held, sizes.heldBytes / 64);
  }

  /**
   * Takes a place in a lane for one call.
   * @param bytes the estimated memory of the URL and the headers
   * @throws RegistryError if there is no room for this client: `rate_limit_exceeded` for a watch, otherwise
   * `service_unavailable`
   */
  enter(lane: CallLane, client: string, bytes: number): Ticket {
    if ((lane === 'request' || lane === 'watch') && this.guard.refuses(client)) throw tooMuchMemory();
    const ticket = new Ticket(this.#lanes[lane], client);
    if (!ticket.grow(bytesPerCall[lane] + bytes)) ticket.refuse(noPlace(this.#lanes[lane], client));
    return ticket;
  }
}

/**
 * The memory that one call has reserved in a lane. The call keeps it until its work is done and its response is read.
 */
export class Ticket {
  /**
   * The error that says why the lane has no room for this heartbeat. The heartbeat is still passed to the registry,
   * which renews known leases under any load.
   */
  overLimit: RegistryError | undefined;
  readonly #lane: Lane;
  readonly #client: string;
  #bytes = 0;
  #countedBytes = 0;
  #isClosed = false;

  constructor(lane: Lane, client: string) {
    this.#lane = lane;
    this.#client = client;
  }

  get lane(): CallLane {
    return this.#lane.name;
  }

  /** The memory of the call's own data, which moves with the call if it changes to another lane. */
  get keptBytes(): number {
    return Math.max(0, this.#bytes - bytesPerCall[this.lane]);
  }

  /** Reserves more memory, or frees some if `bytes` is negative. Returns false if there is no room. */
  grow(bytes: number): boolean {
    if (this.#isClosed) return true;
    const { name, memory, placeBytes } = this.#lane;
    const counted = Math.max(placeBytes, Math.floor(Math.min(this.#bytes + bytes, memory.total * maxOfLane)));
    const more = counted - this.#countedBytes;
    // A client's first monitoring call always fits. A liveness probe that failed because of other clients would get
    // this member restarted.
    const isFirstProbe = name === 'monitoring' && memory.heldBy(this.#client) === 0;
    if (more > 0 && !isFirstProbe && !memory.hasRoom(this.#client, more)) return false;
    if (more !== 0) memory.add(this.#client, more);
    this.#bytes += bytes;
    this.#countedBytes = counted;
    return true;
  }

  /**
   * Reserves more memory, and returns a function that frees it.
   * @throws RegistryError `service_unavailable` if there is no room
   */
  keep(bytes: number): () => void {
    if (this.grow(bytes)) return () => void this.grow(-bytes);
    this.refuse(tooMuchMemory());
    return () => {};
  }

  /** Throws `error`. For a heartbeat, it only records the error in `overLimit`. */
  refuse(error: RegistryError): void {
    if (this.#lane.name !== 'heartbeat') throw error;
    this.overLimit ??= error;
  }

  close(): void {
    if (!this.#isClosed) this.#lane.memory.add(this.#client, -this.#countedBytes);
    this.#isClosed = true;
  }
}

interface WaitingResponse {
  readonly bytes: number;
  readonly begin: (end: () => void) => void;
}

/** Limits the memory of long responses that are being built. Responses that do not fit wait in one queue per client. */
class Responses {
  readonly #memory: SharedLimit;
  readonly #waiting = new Map<string, WaitingResponse[]>();

  constructor(bytes: number) {
    this.#memory = new SharedLimit(bytes);
  }

  countedOf(estimatedBytes: number): number {
    return Math.floor(Math.min(estimatedBytes, this.#memory.total * maxOfLane));
  }

  /** Waits until there is room to build the response. Returns a function to call when the response is built. */
  begin(client: string, bytes: number): Eventually<() => void> {
    if (!this.#waiting.has(client) && this.#memory.hasRoom(client, bytes)) return this.#take(client, bytes);
    const waiting = this.#waiting.get(client) ?? [];
    this.#waiting.set(client, waiting);
    return new Promise((begin) => waiting.push({ bytes, begin }));
  }

  #take(client: string, bytes: number): () => void {
    const giveBack = this.#memory.take(client, bytes);
    return () => {
      giveBack();
      for (const [waitingClient, waiting] of this.#waiting) this.#beginWaiting(waitingClient, waiting);
    };
  }

  #beginWaiting(client: string, waiting: WaitingResponse[]): void {
    for (let next = waiting[0]; next && this.#memory.hasRoom(client, next.bytes); next = waiting[0]) {
      waiting.shift();
      next.begin(this.#take(client, next.bytes));
    }
    if (waiting.length === 0) this.#waiting.delete(client);
  }
}

function noPlace({ name, memory }: Lane, client: string): RegistryError {
  const calls = name === 'watch' ? 'watches and long polls' : 'requests';
  const problem =
    memory.heldBy(client) === 0
      ? `This member is overloaded, and cannot accept further ${calls}.`
      : `This member is near its limit for ${calls}, and ${client} already has its share of them.`;
  return name === 'watch'
    ? new RegistryError('rate_limit_exceeded', `${problem} Use another member, or retry later.`, {
        retryAfterSeconds: 5,
      })
    : new RegistryError('service_unavailable', `${problem} Retry in a moment, or use another member.`, {
        retryAfterSeconds: 1,
      });
}

function tooMuchMemory(): RegistryError {
  return new RegistryError(
    'service_unavailable',
    'The requests in progress take too much memory, including cancelled ones. Retry in a moment, or use another member.',
    { retryAfterSeconds: 1 },
  );
}

/** The budget that all APIs of this process share. */
export const clientBudget = new Budget();
