import { errorText } from '../../base/text/error-text.ts';
import { RegistryError } from '../../model/errors.ts';
import type { RegistrationResult } from '../../model/records.ts';
import { warn } from '../calls/warnings.ts';

/** Failures in a row after which the instance may soon be unhealthy. */
const alarmingFailures = 3;

/** It is not waited for. What it throws, or its promise fails with, is reported as a warning of the process. */
type Hook<Arguments extends readonly unknown[]> = (...facts: Arguments) => unknown;

export interface KeepOptions {
  /** Milliseconds between heartbeats, where it is to be sooner than the registry asks for. */
  readonly intervalMs?: number | undefined;
  /** While no member can be reached, try on with the first registration instead of failing. Give a `signal` with it. */
  readonly keepTrying?: boolean | undefined;
  /** While no member can be reached, repeat the deregistration until the client is closed. @internal */
  readonly keepDeregistering?: boolean | undefined;
  /**
   * Ends it as `stop` does. If it is aborted during the first registration, `keepRegistered` waits for the response, deregisters
   * the instance and fails with the signal's reason. If it cannot deregister the instance, it fails with that error.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * A heartbeat failed, or a first registration with `keepTrying`. From the third failure in a row on, the instance may soon
   * be unhealthy. Without this function, the third failure is reported as a warning of the process.
   */
  readonly onFailure?: Hook<[error: unknown, failuresInARow: number]> | undefined;
  /** A heartbeat succeeded after so many failures. Without this function, the end of a reported problem is a warning too. */
  readonly onRecovered?: Hook<[failuresBefore: number]> | undefined;
  /** The instance was not listed, or belonged to another process. It is registered again, with another lease. */
  readonly onReregistered?: Hook<[result: RegistrationResult]> | undefined;
  /**
   * Another process registered the same instance. This one registers it again when the other one has ended. Without this
   * function, that is reported as a warning of the process.
   */
  readonly onSuperseded?: Hook<[error: RegistryError]> | undefined;
}

interface InstanceName {
  readonly name: string;
  readonly id: string;
}

/** A rejection needs an operator. An earlier failure with another reason, such as an outage, must not hide it. */
export function isNewRejection(error: unknown, errorBefore: unknown): boolean {
  if (!(error instanceof RegistryError) || error.retryable) return false;
  return !(errorBefore instanceof RegistryError) || errorBefore.code !== error.code;
}

/** The instance can disappear from the registry, so a program without a hook gets a warning. */
export function reportFailure(
  instance: InstanceName,
  { onFailure }: KeepOptions,
  error: unknown,
  failuresInARow: number,
  errorBefore: unknown = error,
): void {
  if (onFailure) callHook(instance, onFailure, error, failuresInARow);
  if (onFailure || failuresInARow < alarmingFailures) return;
  if (failuresInARow > alarmingFailures && !isNewRejection(error, errorBefore)) return;
  const reason = errorText(error);
  const problem = `${failuresInARow} attempts in a row to keep ${labelOf(instance)} registered failed`;
  warn(`${problem}: ${reason}`, 'ManifestHeartbeatWarning');
}

/** Whoever saw the warning of `reportFailure` learns that the problem is over. */
export function reportRecovery(
  instance: InstanceName,
  { onFailure, onRecovered }: KeepOptions,
  failuresBefore: number,
): void {
  if (onRecovered) callHook(instance, onRecovered, failuresBefore);
  if (onRecovered || onFailure || failuresBefore < alarmingFailures) return;
  const success = `An attempt to keep ${labelOf(instance)} registered succeeded`;
  warn(`${success} after ${failuresBefore} failures.`, 'ManifestHeartbeatWarning');
}

export function reportSuperseded(instance: InstanceName, { onSuperseded }: KeepOptions, error: RegistryError): void {
  if (onSuperseded) {
    callHook(instance, onSuperseded, error);
    return;
  }
  const next = 'This process registers it again when the other one has ended. Give each process an id of its own.';
  warn(`Another process registered ${labelOf(instance)}. ${next}`, 'ManifestHeartbeatWarning');
}

/** An error in a hook becomes a warning, so that the instance stays registered. */
export function callHook<Arguments extends readonly unknown[]>(
  instance: InstanceName,
  hook: Hook<Arguments> | undefined,
  ...facts: Arguments
): void {
  const report = (problem: unknown) => {
    const reason = problem instanceof Error ? (problem.stack ?? problem.message) : String(problem);
    warn(`A hook of ${labelOf(instance)} failed: ${reason}`, 'ManifestHookWarning');
  };
  try {
    Promise.resolve(hook?.(...facts)).catch(report);
  } catch (problem) {
    report(problem);
  }
}

export function labelOf({ name, id }: InstanceName): string {
  return `the instance ${name}/${id}`;
}
