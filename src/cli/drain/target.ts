import type { ManifestClient } from '../../client/manifest-client.ts';
import { RegistryError } from '../../model/errors.ts';
import type { DrainGuard } from '../../model/records.ts';

export type DrainClient = Pick<
  ManifestClient,
  'getInstances' | 'list' | 'history' | 'setMaintenance' | 'setNodeMaintenance'
>;

export interface DrainRequest extends DrainGuard {
  readonly reason?: string | undefined;
}

export interface Finished {
  /** True if the target has another drain. */
  readonly draining: boolean;
}

/** An instance or a node, as the steps of a restart see it. Its methods throw the errors of the client. */
export interface RestartTarget {
  /** How messages name the target, such as `billing/billing-2`. */
  readonly label: string;
  /** The services that have no minimum, as of the last `drain`. */
  readonly unguarded: readonly string[];
  /** The instances for which the registry cannot observe whether they work, as of the last `drain`. */
  readonly unobserved: readonly string[];
  /** The least time that `obstacle` must be given to return `null`, as of the last `drain`. */
  readonly leastReturnMs: number;
  /** Tries once to drain the target. A target that is not registered needs no drain before its repair. */
  drain(): Promise<'draining' | 'unregistered'>;
  /** Whether the target is still out of use. */
  isOutOfUse(): Promise<boolean>;
  /** Ends the drains that `drain` has begun, and no others. @returns whether there were any */
  takeBack(): Promise<boolean>;
  /**
   * Looks at the target once. The first call must follow the end of the command.
   * @returns why the target does not count as up again, or `null` if it does
   */
  obstacle(): Promise<string | null>;
  /** Ends the drain of the restart, and no other drain. @returns the result for `--output` */
  finish(): Promise<Finished>;
  /** Says in which state a failed restart leaves the target, and how the user goes on. It does not throw. */
  aftermath(): Promise<{ readonly state: string; readonly hint: string }>;
}

/** Whether the registry may serve the same request later, for example after an election. */
export function isTemporary(error: unknown): error is RegistryError {
  return error instanceof RegistryError && error.retryable;
}

export function hasCode(error: unknown, code: RegistryError['code']): error is RegistryError {
  return error instanceof RegistryError && error.code === code;
}
