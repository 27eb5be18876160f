import type { StreamedEvent } from '../../shared/model/queries/grouped-watch.ts';
import type { ClusterWatchQuery, ServedOptions, WatchOptions } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { atLeast, selectsNothing } from './arguments.ts';
import { type Attempts, read, sendable } from './attempts.ts';
import {
  asRegistryError,
  closedError,
  isForeign,
  isFull,
  isWorthAnother,
  isWrongQuery,
  verdict,
} from './call-errors.ts';
import { onAbort } from './ending.ts';
import { type Facilities, sleep } from './facilities.ts';
import type { KnownMember, Members } from './members.ts';
import { WatchPosition } from './watch-position.ts';

/** Members send an event at least this often. */
export const progressMs = 15_000;

/** A watch that receives nothing for this long continues at another member. */
export const silenceMs = 20_000;

export interface WatchCallOptions extends WatchOptions {
  /** This is called when the stream breaks, and again for each member that cannot continue the watch. */
  readonly onInterrupted?: ((error: RegistryError) => void) | undefined;
  /** Once an address accepts connections, wait for the first event without a time limit. @internal */
  readonly waitsForLeader?: boolean | undefined;
  /** The visibility of the state that the caller has at the revision `from`, as `visibilityIn` returns it. @internal */
  readonly knownVisibility?: string | undefined;
}

/** What the attempts of one watch have shown so far. */
interface WatchAttempts {
  /** When the watch gives up. The time is infinite once the watch has begun, or waits for a leader. */
  deadlineMs: number;
  hasBegun: boolean;
  /** The latest error of each address. */
  readonly reasons: Map<string, RegistryError>;
  /** The addresses at which another server than a member has refused the watch. */
  readonly foreign: Set<KnownMember>;
}

/** Continues each watch at another member when one fails. */
export class Watches {
  readonly #attempts: Attempts;
  readonly #members: Members;
  readonly #facilities: Facilities;

  constructor(attempts: Attempts) {
    this.#attempts = attempts;
    this.#members = attempts.members;
    this.#facilities = attempts.facilities;
  }

  /**
   * Yields each change once and in order. When a member fails, another member continues the watch. `timeoutMs` limits
   * only the wait for the first event. The watch ends when the signal is aborted or the client is closed.
   * @throws RegistryError the registry's error, or `service_unavailable` if no member could begin the watch
   */
  async *watch(query: ClusterWatchQuery, options: WatchCallOptions): AsyncGenerator<StreamedEvent, void> {
    const { signal } = options;
    if (this.#attempts.closing.aborted) throw closedError();
    const { stop, end } = this.#attempts.begin(signal);
    try {
      if (selectsNothing(query)) yield* this.#watchNothing(query, stop.signal);
      else yield* this.#streams(new WatchPosition(query, options.knownVisibility), options, stop.signal);
    } finally {
      stop.abort();
      end();
    }
  }

  /**
   * Serves a filter that matches nothing. It still reports progress, because a view without events would count as out
   * of date.
   */
  async *#watchNothing(
    { initial, from = 0 }: ClusterWatchQuery,
    stop: AbortSignal,
  ): AsyncGenerator<StreamedEvent, void> {
    yield { type: initial ? 'synced' : 'progress', revision: from };
    for (;;) {
      await sleep(this.#facilities, progressMs, stop);
      if (stop.aborted) return;
      yield { type: 'progress', revision: from };
    }
  }

  async *#streams(
    position: WatchPosition,
    options: WatchCallOptions,
    stop: AbortSignal,
  ): AsyncGenerator<StreamedEvent, void> {
    const patienceMs = atLeast(0, 'timeoutMs', options.timeoutMs ?? this.#attempts.timeoutMs);
    const deadlineMs = this.#attempts.nowMs() + patienceMs;
    const progress: WatchAttempts = { deadlineMs, hasBegun: false, reasons: new Map(), foreign: new Set() };
    while (!stop.aborted) {
      // The member is chosen for each attempt, because discovery can have removed a member during the wait.
      const known = this.#members.choose();
      const sentAtMs = this.#attempts.nowMs();
      let error = new RegistryError('service_unavailable', `${known.address} ended the watch, or did not respond.`);
      try {
        for await (const event of this.#stream(known, position, options, stop)) {
          // A program that only watches needs the new addresses of members, too.
          void this.#members.discover(known);
          // The signal can be aborted between two events that arrived together.
          if (stop.aborted) return;
          progress.hasBegun = true;
          progress.deadlineMs = Number.POSITIVE_INFINITY;
          yield event;
        }
      } catch (thrown) {
        error = asRegistryError(thrown);
      }
      if (stop.aborted) return;
      this.#noteFailure(progress, known, sentAtMs, error);
      // An error has `details.code` only if no connection was established.
      if (options.waitsForLeader && error.details?.code === undefined) progress.deadlineMs = Number.POSITIVE_INFINITY;
      options.onInterrupted?.(error);
      // The first attempt does not wait for the member's pause, because the member may work again since an earlier call
      // failed.
      if (!stop.aborted) await this.#waitForMember(progress, error, stop);
    }
  }

  /** @throws `error` if no other member can continue the watch */
  #noteFailure(progress: WatchAttempts, known: KnownMember, sentAtMs: number, error: RegistryError): void {
    const { hasBegun, reasons, foreign } = progress;
    if (isForeign(error)) foreign.add(known);
    // If a proxy has refused the watch, another address may still lead to a member.
    const hasOther = isForeign(error) && foreign.size < this.#members.count;
    const mayBegin = isWorthAnother(error) || isFull(error) || hasOther;
    if (hasBegun ? isWrongQuery(error) : !mayBegin) throw error;
    reasons.set(known.address, error);
    this.#members.failed(known, sentAtMs, error);
    if (hasBegun || !isFull(error)) return;
    // The discovery finds further members for the next call, in case the client knows only this member.
    void this.#members.discover(known);
    if (this.#members.choose().failures > 0) throw error;
  }

  /**
   * Waits until the pause of the best member has ended.
   * @throws RegistryError `service_unavailable` if the time for the first event ends before that
   */
  async #waitForMember({ deadlineMs, reasons }: WatchAttempts, last: RegistryError, stop: AbortSignal): Promise<void> {
    const leftMs = deadlineMs - this.#attempts.nowMs();
    const restMs = this.#members.restMs(this.#members.choose());
    if (leftMs > 0) await sleep(this.#facilities, Math.min(leftMs, restMs), stop);
    if (leftMs <= restMs && !stop.aborted) throw verdict(last, reasons, false);
  }

  /** The events of one member, which must send the first one soon and may not be silent for long afterwards. */
  async *#stream(
    known: KnownMember,
    position: WatchPosition,
    options: WatchCallOptions,
    stop: AbortSignal,
  ): AsyncGenerator<StreamedEvent, void> {
    const attemptMs = this.#attempts.attemptMs(options.timeoutMs ?? this.#attempts.timeoutMs);
    const authToken = await this.#attempts.tokenFor(options, read, attemptMs, stop);
    const end = new AbortController();
    const abort = () => end.abort();
    const release = onAbort(stop, abort);
    let cancelTimer = this.#facilities.after(attemptMs, abort);
    let isFirst = true;
    let delivered: readonly StreamedEvent[] | null = [];
    try {
      if (!known.isProven) await this.#members.prove(known, { timeoutMs: attemptMs, signal: end.signal });
      // A gateway passes on the environment of its client's host.
      const { consistency, visibility } = options as ServedOptions;
      const common = { requestId: sendable(options.requestId), authToken, signal: end.signal };
      const events = known.member.watch(position.query, {
        consistency,
        ...common,
        ...(visibility?.ofAgent && { visibility }),
      });
      for await (const event of events) {
        cancelTimer();
        if (isFirst) this.#members.worked(known);
        delivered = position.take(event, isFirst);
        if (!delivered) break;
        isFirst = false;
        yield* delivered;
        cancelTimer = this.#facilities.after(silenceMs, abort);
      }
    } finally {
      cancelTimer();
      release();
      end.abort();
    }
    if (!delivered) yield* this.#stream(known, position, options, stop);
  }
}
