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
// biome-ignore lint/complexity/noExcessiveCognitiveComplexity: This function is older than the limit.
export async function takeTurn<Result>(
  attempt: () => Promise<Result>,
  patience: Patience | undefined,
  { facilities, report, stopped }: DrainContext,
): Promise<Result> {
  stopped?.throwIfAborted();
  if (!patience) return attempt();
  const deadline = new Ending([stopped], patience.waitMs, facilities);
  const cause = new WaitingCause(report);
  let watch: { readonly service: string; readonly changes: ChangeSource } | undefined;
  try {
    for (;;) {
      const round = new Ending([deadline.signal], maxPauseMs, facilities);
      // The wait for a change begins before the attempt, so that a change during the attempt is not missed.
      let changed = watch?.changes.next(round.signal);
      try {
        return await attempt();
      } catch (error) {
        stopped?.throwIfAborted();
        const shortfall = shortfallIn(error);
        if (shortfall) {
          cause.note(causeOf(error, shortfall));
          if (watch?.service !== shortfall.service) {
            watch?.changes.close();
            watch = { service: shortfall.service, changes: patience.follow(shortfall.service) };
            changed = watch.changes.next(round.signal);
          }
          // Time alone ends some refusals, such as that for a run that has died, and no watch reports that.
          const retryMs = Math.min(maxPauseMs, (shortfall.retry_in ?? Infinity) * 1_000);
          const woken = new AbortController();
          const due = Promise.race([changed, sleep(facilities, retryMs, woken.signal)]).finally(() => woken.abort());
          await Promise.all([due, sleep(facilities, pauseMs, deadline.signal)]);
        } else {
          if (isTemporary(error)) cause.noteOutage(error);
          // A registry that has lost its data knows the instance again after its next heartbeat.
          else if (watch && hasCode(error, 'service_not_found')) cause.note(error.message);
          else throw error;
          await sleep(facilities, outagePauseMs, deadline.signal);
        }
        stopped?.throwIfAborted();
        if (!deadline.timedOut) continue;
        if (hasCode(error, 'outcome_unknown')) throw error;
        const why = shortfall?.impossible && error instanceof Error ? error.message : cause.text;
        throw new CommandError(`not drained after ${patience.text}: ${why}`, exitCodes.timedOut);
      } finally {
        round.release();
      }
    }
  } finally {
    deadline.release();
    watch?.changes.close();
  }
}

function causeOf(refusal: unknown, shortfall: Shortfall): string {
  return refusal instanceof HeldBack ? refusal.message : shortfallText(shortfall);
}
