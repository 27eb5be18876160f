/** The types of the operation that drains all instances of a node together. */

import type { DrainGuard, Registration } from '../records.ts';
import type { InstanceKey, ServedOptions } from '../service.ts';

/** The drain of a node can cover this many services, so that its command fits into one log entry. */
export const maxServicesOfNode = 1_000;

/** `min_up` applies to each service of the node, but not to the instance that stands for the node itself. */
export interface NodeMaintenanceUpdate extends DrainGuard {
  /** The name of a host agent's node, in any letter case. */
  readonly node: string;
  readonly draining: boolean;
  /** Why the node is drained, in at most 200 characters. The history shows the reason. */
  readonly reason?: string | undefined;
}

export interface NodeMaintenanceResult {
  readonly node: string;
  readonly draining: boolean;
  /** All instances of the node, including its own, sorted by name and id. */
  readonly instances: readonly InstanceKey[];
  /** The revision of the last change of these instances. */
  readonly revision: number;
}

/** Only a member reads the options that this type adds. */
export interface NodeMaintenanceOptions extends ServedOptions {
  /**
   * The member calls this for each instance of the node before it writes. It throws if the caller must not change the
   * instance, and otherwise returns the environments to which the caller is limited for its service.
   */
  readonly limitsFor?: ((instance: Registration) => readonly string[] | undefined) | undefined;
  /**
   * If true, the request begins or ends the host agent's own maintenance, which Consul's API shows with the `reason`. That
   * maintenance and the drain of an operator do not end each other.
   */
  readonly isOfAgent?: boolean | undefined;
}
