/**
 * The types of `PUT /v1/agent/hosted/results`. After a restart of the cluster, the members lack only the results of the
 * checks. A changed registration always gets a new lease, so a lease stands for the whole definition of an instance, and a
 * host agent can confirm many instances in one short request.
 */

import type { NodeClaim } from '../../replicated/nodes/hosted-checks.ts';
import type { HostedCheck, HostedResult } from './hosted.ts';
import type { HostNode } from './node-records.ts';

export const confirmationPath = '/v1/agent/hosted/results';

/** An agent with more instances sends several requests. The usual limit for the size of a request body applies too. */
export const maxConfirmedInstances = 250;

export type HostedLease = Pick<HostedResult, 'name' | 'id' | 'lease_id'>;

export type HostedCheckResult = Pick<HostedCheck, 'status' | 'output'>;

export interface Confirmation {
  readonly node: Pick<HostNode, 'name' | 'address'>;
  readonly claim?: NodeClaim | undefined;
  readonly instances: readonly UnchangedInstance[];
}

/** An instance of a service whose definition is still the one for which the agent got the lease. */
export interface UnchangedInstance extends HostedLease {
  /** The members confirm the instance only if they have the same value. Without this field, they may have either. */
  readonly in_maintenance?: boolean | undefined;
  /** The results have the order of `HostedInstance.checks`. */
  readonly results: readonly HostedCheckResult[];
}

export interface ConfirmationResult {
  /**
   * Says for each instance of the request whether the members now have it as the agent does. The agent sends each other
   * instance as a `HostedInstance`, and learns the cause of a refusal only from that request.
   */
  readonly confirmed: readonly boolean[];
}
