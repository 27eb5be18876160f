import { andThen, type Eventually } from '../../shared/base/eventually.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { type CallLane, longBytes, type Ticket } from './admission/budget.ts';
import type { Held } from './admission/held-memory.ts';
import { AuthorizedCall } from './authorized-call.ts';
import type { Operation } from './operations.ts';

/** The part of a `Call` that counts its memory: its place in the budget, its response, and what it keeps while it waits. */
export abstract class BudgetedCall extends AuthorizedCall {
  protected ticket: Ticket | null = null;
  /** The memory of a call is freed only when the call is closed and its work has ended. `Call` sets both flags. */
  protected isWorking = false;
  protected isClosed = false;
  #held: Held | null = null;
  /** The memory that the budget counts for the response, or for its current part. */
  #responseBytes = 0;
  #endResponse: (() => void) | null = null;

  /**
   * @param target the input or the parameters of the request's path, if they can name an instance
   * @throws RegistryError if the caller lacks the right, or the budget has no room
   */
  admit(operation: Operation, lane: CallLane = operation.lane, target?: unknown): void {
    this.authorize(operation, target);
    if (this.ticket?.lane === lane) return;
    this.ticket?.close();
    this.ticket = this.pipeline.budget.enter(lane, this.client, this.ticket?.keptBytes ?? this.arrival.headBytes);
    // A heartbeat may exceed the budget, but not while its token is being verified: nothing would limit how many such
    // calls wait.
    if (this.identifying && this.ticket.overLimit) throw this.ticket.overLimit;
  }

  /** The error that says why the budget has no room for this heartbeat, or `undefined` if it has room. */
  get overLimit(): RegistryError | undefined {
    return this.ticket?.overLimit;
  }

  /**
   * Waits until the budget has room for a response of this size. A response that is sent in parts calls this for each
   * part, which frees the reservation of the previous part.
   */
  protected reserve(estimatedBytes: number): Eventually<void> {
    const { responses } = this.pipeline.budget;
    this.#endResponse?.();
    this.#responseBytes = responses.countedOf(estimatedBytes);
    if (estimatedBytes < longBytes) return;
    return andThen(responses.begin(this.client, this.#responseBytes), (end) => {
      this.#endResponse = end;
      if (this.isClosed && !this.isWorking) end();
    });
  }

  /** Frees the memory that `reserve` has taken. */
  protected releaseResponse(): void {
    this.#endResponse?.();
  }

  /** Sets how much memory this call keeps while it waits, such as an incomplete request or an unread response. */
  setWaitingBytes(bytes: number): void {
    if (bytes > 0 && !this.isClosed) this.#held ??= this.pipeline.budget.held.of(this.arrival.socket);
    this.#held?.set(this.isClosed ? 0 : bytes);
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
}
