import type { Instance } from '../../replicated/machine.ts';

/**
 * Heartbeats from one address that a member refused. Anybody can send such a heartbeat, so it is
 * evidence that a report shows with its address, and never the cause of an outage.
 */
export interface RefusedHeartbeats {
  readonly address: string;
  /** The instance that the heartbeats named. Both are empty for a request that was refused before it was read. */
  readonly name: string;
  readonly id: string;
  /** True if the token was valid but lacked the right, and false if it was missing, unknown, deleted or expired. */
  readonly lacksRight: boolean;
  /** The code of the error, such as `lease_mismatch`. It is absent or empty if the token was the reason. */
  readonly error?: string | undefined;
  /**
   * True if the member refused no heartbeat, but a host agent at `address` that asked for the name of another node. The
   * instance is then the one that stands for that node.
   */
  readonly isRival?: boolean | undefined;
  /** The times of the first and the latest refusal, by the wall clock. */
  readonly firstMs: number;
  readonly lastMs: number;
}

/** The refusals that a member knows. They are kept only in memory. */
export interface Refusals {
  /**
   * Returns refusals after the last accepted heartbeat of an instance that were, or may have been, its own heartbeats.
   * @param noticedMs refusals that began after this time are omitted, because they do not explain a silence until then
   */
  of(instance: Instance, noticedMs?: number): RefusedHeartbeats | undefined;
  /** Returns the host agents that were refused after a time, because another machine had their node's name. */
  rivalsSince(sinceMs: number): readonly RefusedHeartbeats[];
}

export const noRefusals: Refusals = { of: () => undefined, rivalsSince: () => [] };
