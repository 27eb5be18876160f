/** The types of the operation that drains all instances of a node together. */

import type { Registration } from '../../replicated/records.ts';
import type { ServedOptions } from '../service.ts';

export type { NodeMaintenanceResult } from '../responses/instances.ts';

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
