import { processBudget } from '../node/memory-budget.ts';
import { SharedLimit } from '../node/shared-limit.ts';
import { RegistryError } from '../registry/errors.ts';
import { memoryOfBody } from './body-memory.ts';

/** A fifth of the places is kept for heartbeats: when there is not enough for all, nobody shall lose its lease. */
const keptForHeartbeats = 0.2;

/** Memory of URL and headers. Those of most requests take less. */
const usualHeadBytes = 4 * 1024;

/** Memory of a parsed body. Single heartbeats take less. */
const usualBodyBytes = 4 * 1024;

/** Of one client and kind. Each takes up to 30 KB. */
const mostAbandoned = Math.ceil(processBudget.watches / 10);

/** `watch`: watches and long polls. They have a limit of their own. */
export type RequestKind = 'heartbeat' | 'watch' | 'other';

/** Counts the requests in progress and refuses those beyond the limit at once. */
export class AdmissionGate {
  readonly #places: SharedLimit;
  readonly #limits: Readonly<Record<Exclude<RequestKind, 'watch'>, number>>;
  readonly #longHeads: SharedLimit;
  /** Other writes must not take the memory for batches of heartbeats. */
  readonly #longBodies: Readonly<Record<Exclude<RequestKind, 'watch'>, SharedLimit>>;
  /** By kind and client. */
  readonly #abandoned = new SharedLimit(Number.POSITIVE_INFINITY);

  /**
   * @param limit requests in progress at once; those that are not heartbeats have four fifths of it
   * @param longHeadBytes memory for long URLs and headers, which are kept as long as the request. Long bodies have as much
   */
  constructor(limit: number, longHeadBytes = processBudget.clients) {
    this.#places = new SharedLimit(limit);
    this.#longHeads = new SharedLimit(longHeadBytes);
    this.#longBodies = { heartbeat: new SharedLimit(longHeadBytes), other: new SharedLimit(longHeadBytes) };
    this.#limits = { heartbeat: limit, other: Math.max(1, Math.floor(limit * (1 - keptForHeartbeats))) };
  }

  /**
   * @param kind `null` for monitoring, which is served under any load
   * @param headBytes memory of its URL and headers, or of its gRPC message
   * @returns gives the place back; calling it again does nothing
   * @throws RegistryError `service_unavailable` when there is no place for this client
   */
  enter(kind: RequestKind | null, client: string, headBytes = 0): () => void {
    if (!takesPlace(kind)) this.#refuseAbandoning(kind, client);
    // Heartbeats and monitoring are never refused for their length.
    const longBytes = kind === null || kind === 'heartbeat' ? 0 : Math.max(0, headBytes - usualHeadBytes);
    if (longBytes > 0 && !this.#longHeads.hasRoom(client, longBytes)) {
      throw new RegistryError(
        'service_unavailable',
        'The URLs, headers and messages of open requests take too much memory. Send shorter ones, or use another member.',
        { retryAfterSeconds: 5 },
      );
    }
    const leave = takesPlace(kind) ? this.#takePlace(kind, client) : () => {};
    if (longBytes === 0) return leave;
    const forgetHead = this.#longHeads.take(client, longBytes);
    return () => {
      leave();
      forgetHead();
    };
  }

  /**
   * Counts the parsed body or message of a write, which is kept while the write waits and until its response is read.
   * @returns gives the memory back
   * @throws RegistryError `payload_too_large`, or `service_unavailable` when there is no memory for this client
   */
  keepBody(kind: RequestKind | null, client: string, body: unknown): () => void {
    const bytes = memoryOfBody(body) - usualBodyBytes;
    if (bytes <= 0) return () => {};
    const bodies = this.#longBodies[kind === 'heartbeat' ? kind : 'other'];
    if (bodies.taken === 0 || bodies.hasRoom(client, bytes)) return bodies.take(client, bytes);
    throw new RegistryError(
      'service_unavailable',
      'The writes in progress take too much memory. Retry in a moment, or use another member.',
      { retryAfterSeconds: 1 },
    );
  }

  /**
   * The client no longer waits for a request. Those without a place are otherwise limited only by open connections and calls,
   * so a client that sends and cancels them could fill the memory.
   * @param work that continues for the request
   */
  abandon(kind: RequestKind | null, client: string, work: Promise<unknown>): void {
    if (takesPlace(kind)) return;
    const forget = this.#abandoned.take(`${kind} ${client}`);
    work.then(forget, forget);
  }

  #refuseAbandoning(kind: 'watch' | null, client: string): void {
    if (this.#abandoned.heldBy(`${kind} ${client}`) < mostAbandoned) return;
    throw new RegistryError(
      'service_unavailable',
      `${client} has cancelled too many requests that are still in progress. Retry in a moment.`,
      { retryAfterSeconds: 1 },
    );
  }

  #takePlace(kind: Exclude<RequestKind, 'watch'>, client: string): () => void {
    const limit = this.#limits[kind];
    if (this.#places.hasRoom(client, 1, limit)) return this.#places.take(client);
    const reason =
      this.#places.taken >= limit
        ? 'This member is overloaded.'
        : `This member is busy, and ${client} already has ${this.#places.heldBy(client)} requests in progress.`;
    throw new RegistryError('service_unavailable', `${reason} Retry in a moment, or use another member.`, {
      retryAfterSeconds: 1,
    });
  }
}

function takesPlace(kind: RequestKind | null): kind is Exclude<RequestKind, 'watch'> {
  return kind !== null && kind !== 'watch';
}
