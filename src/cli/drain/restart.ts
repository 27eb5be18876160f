/** The steps of `drain -- COMMAND`: take a turn, let clients notice, run the command, and wait for the target's return. */

import { Ending } from '../../client/calls/ending.ts';
import { sleep } from '../../client/calls/facilities.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { formatDuration } from '../../shared/base/text/formats.ts';
import { printable } from '../../shared/base/text/printable.ts';
import { shellWord } from '../../shared/base/text/shell-word.ts';
import { shortfallIn } from '../../shared/model/drains/refusal.ts';
import { CommandEnded, CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { maxEvidenceMs, TooEarly } from './held-back.ts';
import { type DrainContext, WaitingCause } from './progress.ts';
import { isOfOtherRun } from './run.ts';
import { type Finished, hasCode, isTemporary, type RestartTarget } from './target.ts';
import { type Patience, takeTurn } from './turn.ts';

/** Clients get this long to notice the drain before the command runs. */
export const noticeMs = 5_000;

/** The target has this long to be up again, unless `--wait` is given. */
export const defaultReturnMs = 600_000;

/** Heartbeats are no events of a watch, so the command reads the target this often. */
const lookMs = 500;

/** The old process may need this long to stop, which is the time that systemd gives it by default. */
const stoppingMs = 90_000;

export interface Restart extends DrainContext {
  readonly target: RestartTarget;
  readonly patience: Patience | undefined;
  readonly command: readonly string[];
  /** Runs the command. If it has not started, the exit code says why. */
  run(): Promise<{ readonly exitCode: number; readonly hasStarted: boolean }>;
}

/**
 * @returns the result for `--output`
 * @throws CommandError, CommandEnded after a signal or if the command cannot start, or an error of the client
 */
export async function restart(steps: Restart): Promise<Finished> {
  let hasStarted = false;
  try {
    const exitCode = await runInTurn(steps);
    hasStarted = true;
    return await followUp(steps, exitCode);
  } finally {
    await steps.target.run.abandon(hasStarted);
    for (const label of steps.target.leftovers ?? [])
      steps.report(
        `warning: ${label} stays listed and drained, because its checks now reach ${steps.target.label}. Remove it with: chora-manifest deregister ${shellWord(label)}`,
      );
  }
}

/** Returns the exit code of the command. It throws only if the command has not started. */
async function runInTurn(steps: Restart): Promise<number> {
  const { command, report, stopped } = steps;
  try {
    await leaveUse(steps);
    report(`running: ${command.map(shellWord).join(' ')}`);
    const outcome = await steps.run();
    if (!outcome.hasStarted) throw new CommandEnded(outcome.exitCode);
    return outcome.exitCode;
  } catch (error) {
    await takeBack(steps);
    throw stopped?.aborted ? new CommandEnded(stopped.reason) : error;
  }
}

async function followUp(steps: Restart, exitCode: number): Promise<Finished> {
  const { target, report, stopped } = steps;
  try {
    if (exitCode !== 0)
      throw new CommandError(`the command failed with exit code ${exitCode}`, exitCodes.commandFailed);
    return await returnToUse(steps);
  } catch (error) {
    if (isOfOtherRun(error)) {
      const message = `another run has taken over the restart of ${target.label}, and will end its drain`;
      throw new CommandError(message, exitCodes.notUpAgain);
    }
    // Nobody knows in which state the command has left the target, so the drain stays.
    const { state, hint } = await target.aftermath();
    if (error instanceof CommandError && !stopped?.aborted)
      throw new CommandError(`${error.message.replace(/\.$/, '')}. ${state}.`, error.exitCode, hint);
    report(`${stopped?.aborted ? 'stopped' : 'failed'} after the command had started. ${state}.`);
    report(`hint: ${hint}`);
    throw stopped?.aborted ? new CommandEnded(stopped.reason) : error;
  }
}

/** Resolves when the target gets no more requests. */
async function leaveUse(steps: Restart): Promise<void> {
  const { target, patience, facilities, report, stopped } = steps;
  const endMs = facilities.monotonicMs() + (patience?.waitMs ?? 0);
  const remaining = () => patience && { ...patience, waitMs: Math.max(1, endMs - facilities.monotonicMs()) };
  const drain = () => {
    target.run.expectEndIn(noticeMs + returnLimitMsOf(steps));
    return target.drain();
  };
  for (let isFirst = true; ; isFirst = false) {
    const state = await takeTurn(() => afterEvidence(drain, steps), remaining(), steps);
    stopped?.throwIfAborted();
    if (isFirst) for (const warning of target.gaps) report(`warning: ${warning}`);
    if (state === 'unregistered') return report(`${target.label} is not registered, so it needs no drain`);
    const hasWaited = await outwaitEarlierIds(steps);
    await letClientsNotice(steps);
    // A process that was still starting may have begun to pass the checks of its earlier ids meanwhile.
    if (!hasWaited && (await outwaitEarlierIds(steps))) await letClientsNotice(steps);
    const loss = await takeTurn(() => lossOfTurn(target), remaining(), steps);
    if (loss === null) return stopped?.throwIfAborted();
    if (loss !== lacksEvidence && facilities.monotonicMs() >= endMs)
      throw new CommandError(`${target.label} ${loss}, so the command was not run`, exitCodes.timedOut);
    report(`${target.label} ${loss}, so it needs a new turn`);
  }
}

async function letClientsNotice({ target, facilities, report, stopped }: Restart): Promise<void> {
  report(`${target.label} is draining; waiting ${noticeMs / 1_000} s for clients to notice`);
  await sleep(facilities, noticeMs, stopped);
}

/**
 * A killed process stays listed until its heartbeats are overdue, and its ids bring traffic to its successor.
 * @returns whether there was such an id
 */
async function outwaitEarlierIds(steps: Restart): Promise<boolean> {
  const { target, facilities, report, stopped } = steps;
  const limitMs = returnLimitMsOf(steps);
  const endMs = facilities.monotonicMs() + limitMs;
  const cause = new WaitingCause(report);
  let wasInUse = false;
  do {
    try {
      const label = await target.idInUse?.();
      if (label === undefined) return wasInUse;
      wasInUse = true;
      cause.note(`${label} has been silent since ${target.label} took its address, but still gets traffic`);
    } catch (error) {
      if (!isTemporary(error)) throw error;
      cause.noteOutage(error);
    }
    await sleep(facilities, lookMs, stopped);
    stopped?.throwIfAborted();
    target.run.expectEndIn(noticeMs + limitMs);
  } while (facilities.monotonicMs() < endMs);
  report(`warning: an earlier id at the address of ${target.label} may still get traffic during the restart`);
  return true;
}

/** Waits for the evidence that a guard still lacks, so that a script that restarts one by one needs no `--wait`. */
async function afterEvidence<Result>(attempt: () => Promise<Result>, steps: Restart): Promise<Result> {
  const endMs = steps.facilities.monotonicMs() + maxEvidenceMs;
  for (let isFirst = true; ; isFirst = false) {
    try {
      return await attempt();
    } catch (error) {
      if (!(error instanceof TooEarly) || steps.facilities.monotonicMs() >= endMs) throw error;
      if (isFirst) steps.report(`waiting: ${error.message}`);
      await sleep(steps.facilities, (shortfallIn(error)?.retry_in ?? 1) * 1_000, steps.stopped);
      steps.stopped?.throwIfAborted();
    }
  }
}

const lacksEvidence = 'must wait for news of the other instances';

/** Says why the command must not run after all, in words that follow the target's name. Returns `null` if it may run. */
async function lossOfTurn(target: RestartTarget): Promise<string | null> {
  // If the drain has ended meanwhile, another machine may have taken the turn.
  if (!(await target.run.renew()) || !(await target.isOutOfUse())) return 'has lost its drain';
  if (await target.isNeeded()) {
    await target.takeBack();
    return 'is back in use, because too few other instances are still up';
  }
  try {
    await target.confirmTurn();
    return null;
  } catch (error) {
    if (!shortfallIn(error)) throw error;
    // Two runs that kept their turns while they wait would block each other.
    await target.takeBack();
    if (error instanceof TooEarly) return lacksEvidence;
    return 'has lost its turn, because too few other instances are still up';
  }
}

/** A short `--wait` must still leave a working instance the time to start, and to prove that it works. */
function returnLimitMsOf({ patience, target }: Restart): number {
  return Math.max(patience?.waitMs ?? defaultReturnMs, 2 * target.minReturnMs);
}

async function takeBack({ target, report }: Restart): Promise<void> {
  try {
    if (await target.takeBack()) report(`the command was not run, so the drain of ${target.label} is undone`);
  } catch (error) {
    if (isOfOtherRun(error)) return;
    report(`warning: the command was not run, but ${target.label} may still be draining: ${errorText(error)}`);
    report(`hint: ${(await target.aftermath()).hint}`);
  }
}

async function returnToUse(steps: Restart): Promise<Finished> {
  const { target, patience, facilities, report, stopped } = steps;
  stopped?.throwIfAborted();
  const limitMs = returnLimitMsOf(steps);
  target.run.expectEndIn(limitMs);
  const limit = limitMs === patience?.waitMs ? patience.text : formatDuration(limitMs / 1_000, 'compact');
  report(`waiting at most ${limit} until ${target.label} is up again`);
  const deadline = new Ending([stopped], limitMs, facilities);
  const stoppedByMs = facilities.monotonicMs() + Math.min(stoppingMs, limitMs / 2);
  const cause = new WaitingCause(report);
  try {
    do {
      try {
        const obstacle = (await target.obstacle()) ?? oldProcessText(steps, stoppedByMs);
        if (obstacle === null) return await finish(steps);
        cause.note(obstacle);
      } catch (error) {
        if (isTemporary(error)) cause.noteOutage(error);
        else if (hasCode(error, 'service_not_found')) cause.note(`${target.label} is not registered`);
        // Two runs can repair one instance, and the other run can take the drain between the last look and the end.
        else if (isOfOtherRun(error) && target.lacksDrain) cause.note(`${target.label} is drained by another run`);
        else throw error;
      }
      await sleep(facilities, lookMs, deadline.signal);
      stopped?.throwIfAborted();
    } while (!deadline.timedOut);
  } finally {
    deadline.release();
  }
  // The timeout is the error to report, even if the history cannot be read.
  const crash = await target.latestCrash?.().catch(() => undefined);
  const detail = crash ? `. It has crashed during this restart (${printable(crash)})` : '';
  throw new CommandError(`not up again after ${limit}: ${cause.text}${detail}`, exitCodes.notUpAgain);
}

/** Says why the evidence may still come from the old process. A command that only reloads the process must end too. */
function oldProcessText({ target, facilities }: Restart, stoppedByMs: number): string | null {
  if (target.renewal !== 'expected' || facilities.monotonicMs() >= stoppedByMs) return null;
  return `${target.label} has not registered again, so its old process may still be stopping`;
}

async function finish({ target, command, report }: Restart): Promise<Finished> {
  const result = await target.finish();
  // The advice after a reboot is to run `true`, which starts no process.
  if (target.renewal !== 'seen' && command.join(' ') !== 'true')
    report(
      `warning: ${target.label} has shown no sign of a new process. If your command returns before the old process has ended, make it wait, or add an HTTP check that fails as soon as the process begins to stop`,
    );
  return result;
}
