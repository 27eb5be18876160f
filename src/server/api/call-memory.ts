import { andThen, type Eventually } from '../../shared/base/eventually.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { type Budget, type CallLane, longBytes, type Ticket } from './admission/budget.ts';
import type { Held } from './admission/held-memory.ts';
import type { Arrival } from './call-authorization.ts';

/** How far a call has come. */
export interface CallState {
  /** Whether the response is sent, or the client has disconnected. */
  readonly isClosed: boolean;
  /** Whether the call is closed and its work has ended. Only then is its memory freed. */
  readonly isOver: boolean;
}

/** The part of a `Call` that counts its memory: its place in the budget, its response, and what it keeps while it waits. */
export class CallMemory {
  readonly #budget: Budget;
  readonly #arrival: Arrival;
  readonly #call: CallState;
  #ticket: Ticket | null = null;
  #held: Held | null = null;
  /** The memory that the budget counts for the response, or for its current part. */
  #responseBytes = 0;
  #endResponse: (() => void) | null = null;

  constructor(budget: Budget, arrival: Arrival, call: CallState) {
    this.#budget = budget;
    this.#arrival = arrival;
    this.#call = call;
  }

  /** The lane in which the call has its place, or `undefined` before it has entered one. */
  get lane(): CallLane | undefined {
    return this.#ticket?.lane;
  }

  /**
   * Takes a place in this lane, and frees the place in the previous lane.
   * @throws RegistryError if the budget has no room
   */
  enter(lane: CallLane): void {
    const { client, headBytes } = this.#arrival;
    this.#ticket?.close();
    this.#ticket = this.#budget.enter(lane, client, this.#ticket?.keptBytes ?? headBytes);
  }

  /** See `ServedOptions.keep`. The call must have entered a lane. */
  keep(bytes: number): () => void {
    return (this.#ticket as Ticket).keep(bytes);
  }

  /** The error that says why the budget has no room for this heartbeat, or `undefined` if it has room. */
  get overLimit(): RegistryError | undefined {
    return this.#ticket?.overLimit;
  }

  /**
   * Waits until the budget has room for a response of this size. A response that is sent in parts calls this for each
   * part, which frees the reservation of the previous part.
   */
  reserve(estimatedBytes: number): Eventually<void> {
    const { responses } = this.#budget;
    this.#endResponse?.();
    this.#responseBytes = responses.countedOf(estimatedBytes);
    if (estimatedBytes < longBytes) return;
    return andThen(responses.begin(this.#arrival.client, this.#responseBytes), (end) => {
      this.#endResponse = end;
      if (this.#call.isOver) end();
    });
  }

  /** Frees the memory that `reserve` has taken. */
  releaseResponse(): void {
    this.#endResponse?.();
  }

  /** Sets how much memory this call keeps while it waits, such as an incomplete request or an unread response. */
  setWaitingBytes(bytes: number): void {
    if (bytes > 0 && !this.#call.isClosed) this.#held ??= this.#budget.held.of(this.#arrival.socket);
    this.#held?.set(this.#call.isClosed ? 0 : bytes);
  }

  /**
   * Call this when the response is built. Its memory then counts as waiting for the client, and no longer against the
   * budget for building responses, so that a slow reader cannot delay other responses.
   * @param bytes the size of the response, or `null` for a streamed response, which has no time limit while the client
   * keeps reading
   * @param isStream whether the response is exempt from the time limit
   */
  setWaitingResponse(bytes: number | null, isStream = bytes === null): void {
    this.#endResponse?.();
    this.setWaitingBytes(0);
    this.setWaitingBytes(bytes ?? this.#responseBytes);
    if (this.#held) this.#held.isStream = isStream;
  }

  /** Frees the response and the place in the budget, when the call is over. */
  release(): void {
    this.releaseResponse();
    this.#ticket?.close();
  }
}
