import { processBudget } from '../../base/runtime/memory-budget.ts';
import { SharedLimit } from '../../base/runtime/shared-limit.ts';
import { RegistryError } from '../../model/errors.ts';
import { heapGuard } from './heap-guard.ts';

/** A fifth of the places is kept for heartbeats: when there is not enough for all, nobody shall lose its lease. */
export function placesBesideHeartbeats(places: number): number {
  return Math.max(1, Math.floor(places * 0.8));
}

/** Memory of URL and headers, or of a parsed body, that is not counted. Those of most requests take less. */
const usualBytes = 4 * 1024;

/** Memory of a request whose client is gone, at most. */
const abandonedBytes = 30 * 1024;

/** `watch`: watches and long polls. They have a limit of their own. */
export type RequestKind = 'heartbeat' | 'watch' | 'other';

/** Counts the requests in progress and their memory, and refuses those beyond the limits at once, except for heartbeats. */
export class AdmissionGate {
  readonly #places: SharedLimit;
  readonly #limits: Readonly<Record<Exclude<RequestKind, 'watch'>, number>>;
  /** One kind must not take the memory of another. */
  readonly #memory: Readonly<Record<RequestKind | 'monitoring', SharedLimit>>;

  /**
   * @param limit requests in progress at once; those that are not heartbeats have four fifths of it
   * @param bytes memory for the requests of each kind
   */
  constructor(limit: number, bytes = processBudget.clients) {
    const memory = () => new SharedLimit(bytes);
    this.#memory = { heartbeat: memory(), watch: memory(), other: memory(), monitoring: memory() };
    this.#places = new SharedLimit(limit);
    this.#limits = { heartbeat: limit, other: placesBesideHeartbeats(limit) };
  }

  /**
   * @param kind `null` for monitoring, which is served under any load
   * @param headBytes memory of its URL and headers, or of its gRPC message
   * @throws RegistryError `service_unavailable` when there is no place or no memory for this client
   */
  enter(kind: RequestKind | null, client: string, headBytes = 0): Account {
    const memory = this.#memory[kind ?? 'monitoring'];
    const takesPlace = kind === 'heartbeat' || kind === 'other';
    const refusal = takesPlace ? this.#refusalOfPlace(kind, client) : null;
    if (!takesPlace && memory.heldBy(client) > 0 && !memory.hasRoom(client, 0)) throw tooMuchMemory();
    const account = new Account(client, memory, takesPlace && !refusal ? this.#places : null, kind === 'heartbeat');
    if (refusal) account.refuse(refusal);
    // Heartbeats and monitoring are never refused for their length, or for a full heap.
    if (kind === 'heartbeat' || kind === null) return account;
    try {
      if (heapGuard.refuses(client)) throw tooMuchMemory();
      account.keep(headBytes);
    } catch (error) {
      account.close();
      throw error;
    }
    return account;
  }

  #refusalOfPlace(kind: Exclude<RequestKind, 'watch'>, client: string): RegistryError | null {
    const limit = this.#limits[kind];
    if (this.#places.hasRoom(client, 1, limit)) return null;
    const reason =
      this.#places.taken >= limit
        ? 'This member is overloaded.'
        : `This member is busy, and ${client} already has ${this.#places.heldBy(client)} requests in progress.`;
    return new RegistryError('service_unavailable', `${reason} Retry in a moment, or use another member.`, {
      retryAfterSeconds: 1,
    });
  }
}

/** The place and the memory of one request, until its work is done and its response is read. */
export class Account {
  readonly #client: string;
  readonly #memory: SharedLimit;
  readonly hasPlace: boolean;
  readonly #isHeartbeat: boolean;
  /** For `ServedOptions.overLimit`. */
  overLimit: Error | undefined;
  /** Each gives something back. `null` when the account is closed. */
  #taken: (() => void)[] | null;

  constructor(client: string, memory: SharedLimit, places: SharedLimit | null, isHeartbeat: boolean) {
    this.#isHeartbeat = isHeartbeat;
    this.#client = client;
    this.#memory = memory;
    this.hasPlace = places !== null;
    this.#taken = places ? [places.take(client)] : [];
  }

  /** Counts a part of the request. @throws RegistryError `service_unavailable` when there is no memory for this client */
  keep(bytes: number): void {
    const counted = bytes - usualBytes;
    if (counted <= 0) return;
    if (this.#memory.taken > 0 && !this.#memory.hasRoom(this.#client, counted)) this.refuse(tooMuchMemory());
    else this.#taken?.push(this.#memory.take(this.#client, counted));
  }

  /** @throws `error`, except for heartbeats: the registry decides on them, because it knows their leases */
  refuse(error: Error): void {
    if (!this.#isHeartbeat) throw error;
    this.overLimit ??= error;
  }

  /** The client is gone, and the work continues. Without a place, nothing else would limit such requests. */
  abandon(): void {
    if (!this.hasPlace) this.#taken?.push(this.#memory.take(this.#client, abandonedBytes));
  }

  close(): void {
    for (const giveBack of this.#taken ?? []) giveBack();
    this.#taken = null;
  }
}

function tooMuchMemory(): RegistryError {
  return new RegistryError(
    'service_unavailable',
    'The requests in progress take too much memory, including cancelled ones. Retry in a moment, or use another member.',
    { retryAfterSeconds: 1 },
  );
}
