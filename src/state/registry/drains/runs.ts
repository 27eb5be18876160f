/** Says which run holds the drain of a restart after a command, and which run stands in a command's way. */

import { defaultDueMs, isLaterStep, runLifeMs, type StoredRun } from '../../../shared/replicated/drains/runs.ts';
import type { Stamp } from '../../../shared/replicated/machine.ts';
import { holdersOf, type StoredMaintenance } from '../../../shared/replicated/maintenance.ts';
import type { MaintenanceUpdate } from '../../../shared/replicated/records.ts';

type Request = Pick<MaintenanceUpdate, 'draining' | 'restart' | 'run' | 'force'>;

/** Returns whether the request must be refused, because `held` is another run. */
export function isRival(held: StoredRun, { draining, restart, run, force }: Request, now: Stamp): boolean {
  if (!restart || draining === undefined || held.id === '' || held.id === run?.id) return false;
  const isAlive = now.leaseMs < held.aliveUntilMs;
  if (draining && !isLaterStep(run)) return isAlive && !force;
  // The proof of a run that was taken over says nothing about the later restart, even if that restart has failed.
  return isAlive || run !== undefined;
}

/**
 * Returns whether a restart must pass the guard although its instance drains already. That is so if the drain comes only
 * from other runs that have not failed. They may never run their command, and the room that they had found may be gone.
 * An instance that registers during the reboot of its node has even got its drain without the guard.
 */
export function needsNewTurn(drain: StoredMaintenance | undefined, request: Request): boolean {
  const earlier = earlierRunsOf(drain, request);
  const isShared = earlier.length > 0 || (drain?.run ?? drain?.nodeRun)?.hasJoined === true;
  return request.restart === true && isShared && earlier.every((held) => held?.id && !held.needsRepair);
}

/** Whether there is a drain that lets this request pass without the guard. */
export function needsNoTurn(drain: StoredMaintenance | undefined, request: Request): boolean {
  return drain?.draining === true && !needsNewTurn(drain, request);
}

/** Like `needsNewTurn`, but the other runs must also have fallen silent. */
export function hasLapsed(drain: StoredMaintenance | undefined, request: Request, now: Stamp): boolean {
  const isSilent = (held: StoredRun | undefined): boolean =>
    !!held && (held.id === request.run?.id || now.leaseMs >= held.aliveUntilMs);
  const earlier = earlierRunsOf(drain, request);
  return needsNewTurn(drain, request) && earlier.length > 0 && earlier.every(isSilent);
}

/** Returns the run of each part of a drain that the request's own run has not begun, or `undefined` if the part has none. */
function earlierRunsOf(drain: StoredMaintenance | undefined, { run }: Request): (StoredRun | undefined)[] {
  return holdersOf(drain)
    .map((holder) => (holder === 'restart' ? drain?.run : holder === 'node-restart' ? drain?.nodeRun : undefined))
    .filter((held) => !held || held.id !== run?.id || held.tookOver);
}

/** Returns the run that holds the drain after a request to drain that has no rival. */
export function runAfter(
  held: StoredRun | undefined,
  { run }: Request,
  now: Stamp,
  { tookOver, hasJoined }: { readonly tookOver: boolean; readonly hasJoined: boolean },
): StoredRun | undefined {
  if (!run) return undefined;
  const dueAtMs = run.due_in === undefined ? undefined : now.wallMs + run.due_in * 1_000;
  const aliveUntilMs = run.step === 'abandon' ? 0 : now.leaseMs + runLifeMs;
  if (held?.id === run.id)
    return {
      ...held,
      dueAtMs: dueAtMs ?? held.dueAtMs,
      aliveUntilMs,
      ...(run.step === 'abandon' && { needsRepair: true }),
    };
  if (isLaterStep(run)) return held;
  return {
    id: run.id,
    startedAtMs: now.wallMs,
    dueAtMs: dueAtMs ?? now.wallMs + defaultDueMs,
    aliveUntilMs,
    holdMs: (run.hold ?? 0) * 1_000,
    ...(tookOver && { tookOver }),
    ...(hasJoined && { hasJoined }),
    // A restart without a run cannot report its failure.
    ...(tookOver && (!held?.id || held.needsRepair) && { needsRepair: true }),
    ...(held?.hasBooted && { interruptedHoldMs: held.holdMs }),
    ...(held?.sharesAddress && { sharesAddress: true }),
    ...(held?.server && { server: held.server }),
  };
}

/** Whether two drains are parts of one run for the workers of a server. */
export function isOfSameServer(one: StoredRun | undefined, other: StoredRun | undefined): boolean {
  return one?.server !== undefined && one.server === other?.server && one.id === other.id;
}

/** Returns what remains of a run that has taken over a drain, and has then not started its command. */
export function cancelled({ interruptedHoldMs: holdMs, ...run }: StoredRun): StoredRun {
  return { ...run, aliveUntilMs: 0, ...(holdMs !== undefined && { holdMs, hasBooted: true }) };
}
