/** Repeats a drain that the guard refuses, until the service can spare the instance. */

import { Ending } from '../../client/calls/ending.ts';
import { sleep } from '../../client/calls/facilities.ts';
import type { ServiceView } from '../../client/discovery/service-view.ts';
import { shortfallIn, shortfallText } from '../../shared/model/drains/refusal.ts';
import type { Shortfall } from '../../shared/replicated/drains/guard.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { HeldBack } from './held-back.ts';
import { type DrainContext, WaitingCause } from './progress.ts';
import { hasCode, isTemporary } from './target.ts';

/** The least pause between two attempts. Each attempt is a log entry, and a large service changes all the time. */
const pauseMs = 250;

/** The pause after an attempt that the registry could not serve. */
const outagePauseMs = 1_000;

/** The longest pause. The watch of one service does not show that a node's other services have changed. */
const maxPauseMs = 60_000;

export type ChangeSource = Pick<ServiceView, 'next' | 'close'>;

export interface Patience {
  readonly waitMs: number;
  /** The time as the user wrote it. */
  readonly text: string;
  /** Opens a watch of one service. It must report its first state as a change. */
  follow(service: string): ChangeSource;
}

/**
 * @param attempt tries the drain once
 * @param patience without it, the first error is final
 * @throws CommandError when the time is over, the reason of `stopped`, or an error of `attempt` that waiting cannot fix
 */
export async function takeTurn<Result>(
  attempt: () => Promise<Result>,
  patience: Patience | undefined,
  context: DrainContext,
): Promise<Result> {
  context.stopped?.throwIfAborted();
  if (!patience) return attempt();
  const waiter = new TurnWaiter(patience, context);
  try {
    for (;;) {
      const round = waiter.beginRound();
      try {
        return await attempt();
      } catch (error) {
        await waiter.waitAfter(error, round.signal);
      } finally {
        round.release();
      }
    }
  } finally {
    waiter.close();
  }
}

/** Waits between the attempts of one drain, and watches the service that cannot spare the instance. */
class TurnWaiter {
  readonly #patience: Patience;
  readonly #context: DrainContext;
  readonly #deadline: Ending;
  readonly #cause: WaitingCause;
  #watch: { readonly service: string; readonly changes: ChangeSource } | undefined;
  /** This promise resolves at the first change of the watched service in the current round. */
  #changed: Promise<void> | undefined;

  constructor(patience: Patience, context: DrainContext) {
    this.#patience = patience;
    this.#context = context;
    this.#deadline = new Ending([context.stopped], patience.waitMs, context.facilities);
    this.#cause = new WaitingCause(context.report);
  }

  /** The wait for a change begins before the attempt, so that a change during the attempt is not missed. */
  beginRound(): Ending {
    const round = new Ending([this.#deadline.signal], maxPauseMs, this.#context.facilities);
    this.#changed = this.#watch?.changes.next(round.signal);
    return round;
  }

  /** Waits until the next attempt is due. It throws if there must be no further attempt. */
  async waitAfter(error: unknown, round: AbortSignal): Promise<void> {
    const { stopped } = this.#context;
    stopped?.throwIfAborted();
    const shortfall = shortfallIn(error);
    if (shortfall) await this.#waitForChange(error, shortfall, round);
    else await this.#waitForRegistry(error);
    stopped?.throwIfAborted();
    if (!this.#deadline.timedOut) return;
    if (hasCode(error, 'outcome_unknown')) throw error;
    const why = shortfall?.impossible && error instanceof Error ? error.message : this.#cause.text;
    throw new CommandError(`not drained after ${this.#patience.text}: ${why}`, exitCodes.timedOut);
  }

  async #waitForChange(refusal: unknown, shortfall: Shortfall, round: AbortSignal): Promise<void> {
    const { facilities } = this.#context;
    this.#cause.note(causeOf(refusal, shortfall));
    if (this.#watch?.service !== shortfall.service) {
      this.#watch?.changes.close();
      this.#watch = { service: shortfall.service, changes: this.#patience.follow(shortfall.service) };
      this.#changed = this.#watch.changes.next(round);
    }
    // Time alone ends some refusals, such as that for a run that has died, and no watch reports that.
    const retryMs = Math.min(maxPauseMs, (shortfall.retry_in ?? Infinity) * 1_000);
    const woken = new AbortController();
    const due = Promise.race([this.#changed, sleep(facilities, retryMs, woken.signal)]).finally(() => woken.abort());
    await Promise.all([due, sleep(facilities, pauseMs, this.#deadline.signal)]);
  }

  async #waitForRegistry(error: unknown): Promise<void> {
    if (isTemporary(error)) this.#cause.noteOutage(error);
    // A registry that has lost its data knows the instance again after its next heartbeat.
    else if (this.#watch && hasCode(error, 'service_not_found')) this.#cause.note(error.message);
    else throw error;
    await sleep(this.#context.facilities, outagePauseMs, this.#deadline.signal);
  }

  close(): void {
    this.#deadline.release();
    this.#watch?.changes.close();
  }
}

function causeOf(refusal: unknown, shortfall: Shortfall): string {
  return refusal instanceof HeldBack ? refusal.message : shortfallText(shortfall);
}
