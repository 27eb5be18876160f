import type { Eventually } from '../../base/eventually.ts';
import { heapLimitBytes } from '../../base/runtime/process-heap.ts';
import { SharedLimit } from '../../base/runtime/shared-limit.ts';
import { RegistryError } from '../../model/errors.ts';
import { HeapGuard } from './heap-guard.ts';
import { HeldMemory } from './held-memory.ts';

export type CallLane = 'heartbeat' | 'monitoring' | 'request' | 'watch';

export interface LaneSize {
  /** Calls in progress, at most. */
  readonly places: number;
  readonly bytes: number;
}

export interface BudgetSizes extends Readonly<Record<CallLane, LaneSize>> {
  /** For long responses that are being built. Further ones wait. */
  readonly responseBytes: number;
  /** For incomplete requests and unread responses. Beyond it, connections are closed. */
  readonly heldBytes: number;
}

const mebibyte = 1024 * 1024;

/** What clients may take of the heap. */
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

/** Memory of a call without its headers and its body. A watch also keeps its connection. */
const bytesPerCall: Readonly<Record<CallLane, number>> = {
  heartbeat: 6 * 1024,
  monitoring: 8 * 1024,
  request: 8 * 1024,
  watch: 14 * 1024,
};

/** Shorter responses do not wait. */
export const longBytes = 16 * 1024;

/** One amount counts as at most this share of its lane, so that it is possible at all. */
const mostOfLane = 1 / 4;

interface Lane {
  readonly name: CallLane;
  readonly memory: SharedLimit;
  /** What a call counts at least. This limits their number. */
  readonly placeBytes: number;
}

/**
 * The memory that clients may take in this process, on all ports. No lane can take that of another, and no client more than is left
 * for all others.
 */
export class Budget {
  readonly held: HeldMemory;
  readonly responses: Responses;
  /** The last resort, if the estimates are wrong. */
  readonly guard: HeapGuard;
  readonly #lanes: Readonly<Record<CallLane, Lane>>;

  /** @param heldTimeoutMs after which a client that does not send or read is cut off */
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
   * @param bytes of the URL and the headers
   * @throws RegistryError when there is no room for this client: `rate_limit_exceeded` for a watch, else `service_unavailable`
   */
  enter(lane: CallLane, client: string, bytes: number): Ticket {
    if ((lane === 'request' || lane === 'watch') && this.guard.refuses(client)) throw tooMuchMemory();
    const ticket = new Ticket(this.#lanes[lane], client);
    if (!ticket.grow(bytesPerCall[lane] + bytes)) ticket.refuse(noPlace(this.#lanes[lane], client));
    return ticket;
  }
}

/** The place and the memory of one call, until its work is done and its response is read. */
export class Ticket {
  /** Why a heartbeat has no room. It goes on, because the registry renews known leases under any load. */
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

  /** What the call takes along to another lane. */
  get keptBytes(): number {
    return Math.max(0, this.#bytes - bytesPerCall[this.lane]);
  }

  /** @param bytes negative to give them back @returns false if there is no room */
  grow(bytes: number): boolean {
    if (this.#isClosed) return true;
    const { name, memory, placeBytes } = this.#lane;
    const counted = Math.max(placeBytes, Math.floor(Math.min(this.#bytes + bytes, memory.total * mostOfLane)));
    const more = counted - this.#countedBytes;
    // A probe that fails because of other clients would get this member restarted.
    const isFirstProbe = name === 'monitoring' && memory.heldBy(this.#client) === 0;
    if (more > 0 && !isFirstProbe && !memory.hasRoom(this.#client, more)) return false;
    if (more !== 0) memory.add(this.#client, more);
    this.#bytes += bytes;
    this.#countedBytes = counted;
    return true;
  }

  /** @returns gives them back. @throws RegistryError `service_unavailable` when there is no room */
  keep(bytes: number): () => void {
    if (this.grow(bytes)) return () => void this.grow(-bytes);
    this.refuse(tooMuchMemory());
    return () => {};
  }

  /** @throws `error`, except for heartbeats */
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

/** Long responses that are being built. Those that do not fit wait, in order for each client. */
class Responses {
  readonly #memory: SharedLimit;
  readonly #waiting = new Map<string, WaitingResponse[]>();

  constructor(bytes: number) {
    this.#memory = new SharedLimit(bytes);
  }

  countedOf(estimatedBytes: number): number {
    return Math.floor(Math.min(estimatedBytes, this.#memory.total * mostOfLane));
  }

  /** Waits until the response may be built. @returns to be called when it is built */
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
      ? `This member is overloaded: it has no place for further ${calls}.`
      : `This member has few places left for ${calls}, and ${client} already has its share of them.`;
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

/** Of all APIs of this process. */
export const clientBudget = new Budget();
