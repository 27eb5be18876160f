/** Translates what an engine says about a container into the result of a check, or into the reason for its end. */

import { constants } from 'node:os';
import { writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { containerHealthy, containerStarting } from '../../shared/replicated/nodes/engine-check.ts';
import type { CheckOutcome } from '../services/check-runner.ts';
import type { KnownHealth } from '../services/definitions.ts';
import type { ContainerState, EngineEvent, InspectedContainer } from './engine.ts';

const signals: Readonly<Record<string, number>> = { ...constants.signals };

/** A process that a signal has ended has this exit code plus the number of the signal. */
const signalBase = 128;
export const killedCode = 137;

/** These reasons show neither a crash nor a requested stop. */
export const plainReasons = {
  gone: writeReason({ kind: 'container-gone' }),
  killedOrStopped: writeReason({ kind: 'container-killed-or-stopped' }),
  changed: writeReason({ kind: 'container-changed' }),
  disabled: writeReason({ kind: 'containers-disabled' }),
} as const;

/** What the events have shown about one run of a container. */
export interface Witnessed {
  readonly exitCode: number | undefined;
  /** Whether the engine stops containers without announcing it. */
  readonly hidesStops: boolean;
  readonly wasAskedToStop: boolean;
  /** Whether somebody has just sent a signal with the command `kill`. Podman does not say which signal. */
  readonly wasSignalled: boolean;
  readonly lackedMemory: boolean;
}

export function isAlive({ Running, Paused, Restarting }: ContainerState): boolean {
  return Boolean(Running || Paused) && !Restarting;
}

/** Since version 5.6, Podman gives a stopping container the status `running`. */
function isStopping({ Status, Running }: ContainerState = {}): boolean {
  return Status === 'stopping' || (Status === 'running' && Running === false);
}

/** A restart of Docker resets the health of a running container to `starting`, so the status of the same run stays. */
export function withKnownHealth(state: ContainerState, known: KnownHealth | undefined): ContainerState {
  if (state.Health?.Status !== 'starting' || !known?.status || known.startedAt !== state.StartedAt) return state;
  return { ...state, Health: { ...state.Health, Status: known.status } };
}

export function healthOf({ StartedAt: startedAt, Health }: ContainerState): KnownHealth | undefined {
  return startedAt ? { startedAt, ...(Health?.Status && { status: Health.Status }) } : undefined;
}

export const containerRunning: CheckOutcome = { status: 'passing', output: 'The container is running' };

/** Whether the engine knows only that the process runs, because the container has no health check. */
export function merelyRuns({ Paused, Health }: ContainerState): boolean {
  return !Paused && !['starting', 'healthy', 'unhealthy'].includes(Health?.Status ?? '');
}

export function resultOf({ Paused, Health }: ContainerState): CheckOutcome {
  if (Paused) return { status: 'critical', output: 'The container is paused' };
  if (Health?.Status === 'starting') return containerStarting;
  if (Health?.Status === 'healthy') return containerHealthy;
  if (Health?.Status !== 'unhealthy') return containerRunning;
  const output = Health.Log?.at(-1)?.Output?.trim();
  return { status: 'critical', output: `The container is unhealthy${output ? `: ${output}` : ''}` };
}

/** Engines write a signal as `15`, `TERM` or `SIGTERM`. */
export function signalName(given: string | number): string {
  const text = String(given).toUpperCase().replace(/^SIG/, '');
  // Images with systemd stop on SIGRTMIN+3, which events report as 37.
  const realTime = /^RTMIN(\+\d+)?$/.exec(text);
  if (realTime) return `SIG${34 + Number(realTime[1] ?? 0)}`;
  return Object.keys(signals).find((name) => String(signals[name]) === text) ?? `SIG${text.replace(/[^A-Z0-9]/g, '')}`;
}

export function stopSignalOf({ Config }: InspectedContainer): string {
  return signalName(Config?.StopSignal || 'SIGTERM');
}

/** Only Podman sends this attribute. Since Podman 5, most of its events lack it too. */
export function isOfPodman({ Actor }: EngineEvent): boolean {
  return Actor?.Attributes?.containerExitCode !== undefined;
}

/** Reads the event `die`. */
export function exitCodeIn({ Actor }: EngineEvent): number | undefined {
  const { exitCode, containerExitCode } = Actor?.Attributes ?? {};
  const code = Number.parseInt(exitCode ?? containerExitCode ?? '', 10);
  return Number.isNaN(code) ? undefined : code;
}

/**
 * An event has priority over the inspection, which shows the code 0 after an automatic restart.
 * @param state the state after the end, unless the container is gone or runs again
 */
export function reasonOfEnd(witnessed: Witnessed, state: ContainerState | undefined, stopSignal: string): string {
  const { exitCode, hidesStops, wasAskedToStop, wasSignalled, lackedMemory } = witnessed;
  const code = exitCode ?? state?.ExitCode;
  const stopped = writeReason({ kind: 'stopped', signal: stopSignal });
  if (isStopping(state) || code === signalBase + (signals[stopSignal] ?? Number.NaN)) return stopped;
  // The flag stays set after the kill of a child that the container has survived.
  if (lackedMemory ? code !== 0 : state?.OOMKilled && code === killedCode)
    return writeReason({ kind: 'out-of-memory' });
  if (wasAskedToStop && (!code || code === killedCode || hidesStops)) return stopped;
  if (code === undefined) return plainReasons.gone;
  // A stop that runs into its timeout ends with SIGKILL, so with Podman this code alone proves no crash.
  if (code === killedCode && hidesStops && !wasSignalled) return plainReasons.killedOrStopped;
  return writeReason({ kind: 'exit', code: String(code) });
}
