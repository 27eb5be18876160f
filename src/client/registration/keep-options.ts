import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { RegistrationResult } from '../../shared/replicated/records.ts';
import { warn } from '../calls/warnings.ts';

/** After this many failures in a row, the instance may soon be unhealthy. */
const alarmingFailures = 3;

/** The client does not wait for a hook. If a hook throws or rejects, the error becomes a warning of the process. */
type Hook<Arguments extends readonly unknown[]> = (...facts: Arguments) => unknown;

/** One period in which an instance is the leader. */
export interface LeaderTerm {
  /** This signal is aborted when the instance must stop acting as the leader. */
  readonly signal: AbortSignal;
  /** Each term of any instance has a greater token than the terms before it. */
  readonly fencingToken: number;
}

export interface KeepOptions {
  /**
   * This is called each time that an instance with `candidate: true` becomes the leader. Do the leader's work in it, and
   * return when the signal is aborted. The next leader begins after it has returned, but waits at most `unhealthy_after`.
   * If it returns earlier, the instance stays the leader. If it fails, the instance steps down.
   */
  readonly lead?: ((term: LeaderTerm) => unknown) | undefined;
  /**
   * Milliseconds between heartbeats. It has an effect only if it is shorter than the interval that the registry asks
   * for.
   */
  readonly intervalMs?: number | undefined;
  /**
   * Repeats the first registration while no member can be reached, instead of failing. Pass a `signal` to end the
   * attempts.
   */
  readonly keepTrying?: boolean | undefined;
  /** While no member can be reached, repeat the deregistration until the client is closed. @internal */
  readonly keepDeregistering?: boolean | undefined;
  /**
   * Aborting this signal has the same effect as `stop`. If it is aborted during the first registration,
   * `keepRegistered` waits for the response, deregisters the instance and fails with the signal's reason. If it cannot
   * deregister the instance, it fails with that error.
   */
  readonly signal?: AbortSignal | undefined;
  /**
   * This is called when a heartbeat fails, or a first registration with `keepTrying`. From the third failure in a row,
   * the instance may soon be unhealthy. Without this function, the third failure is reported as a warning of the
   * process.
   */
  readonly onFailure?: Hook<[error: unknown, failuresInARow: number]> | undefined;
  /**
   * This is called when a heartbeat succeeds after failures. Without this function, the end of a reported problem is a
   * warning too.
   */
  readonly onRecovered?: Hook<[failuresBefore: number]> | undefined;
  /**
   * This is called when the client has registered the instance again with a new lease, because the registry had lost it
   * or another process had taken it.
   */
  readonly onReregistered?: Hook<[result: RegistrationResult]> | undefined;
  /**
   * This is called when another process has registered the same instance. This client registers it again when that
   * process has ended. Without this function, the event is reported as a warning of the process.
   */
  readonly onSuperseded?: Hook<[error: RegistryError]> | undefined;
}

/**
 * Whether the registry rejects the heartbeats for a new reason. That needs an operator, so an earlier outage must not
 * hide it.
 */
export function isNewRejection(error: unknown, errorBefore: unknown): boolean {
  if (!(error instanceof RegistryError) || error.retryable) return false;
  return !(errorBefore instanceof RegistryError) || errorBefore.code !== error.code;
}

/** The instance can disappear from the registry, so a program without a hook gets a warning. */
export function reportFailure(
  instance: InstanceKey,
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

/** Reports the end of the failures, and writes a warning too if `reportFailure` has written one. */
export function reportRecovery(
  instance: InstanceKey,
  { onFailure, onRecovered }: KeepOptions,
  failuresBefore: number,
): void {
  if (onRecovered) callHook(instance, onRecovered, failuresBefore);
  if (onRecovered || onFailure || failuresBefore < alarmingFailures) return;
  const success = `An attempt to keep ${labelOf(instance)} registered succeeded`;
  warn(`${success} after ${failuresBefore} failures.`, 'ManifestHeartbeatWarning');
}

export function reportSuperseded(instance: InstanceKey, { onSuperseded }: KeepOptions, error: RegistryError): void {
  if (onSuperseded) {
    callHook(instance, onSuperseded, error);
    return;
  }
  const next = 'This process registers it again when the other one has ended. Give each process an id of its own.';
  warn(`Another process registered ${labelOf(instance)}. ${next}`, 'ManifestHeartbeatWarning');
}

/** An error in a hook becomes a warning, so that the instance stays registered. */
export function callHook<Arguments extends readonly unknown[]>(
  instance: InstanceKey,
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

export function labelOf({ name, id }: InstanceKey): string {
  return `the instance ${name}/${id}`;
}
