/** The types of `PUT /v1/agent/hosted`, with which a host agent says how one of its instances should be. */

import type { CheckBody, thresholdFields } from '../../replicated/checks/checks.ts';
import type { HostedCheckKind, NodeClaim } from '../../replicated/nodes/hosted-checks.ts';
import type { HostNode } from './node-records.ts';
import type { RefusedService } from './refused-services.ts';

export const hostedPath = '/v1/agent/hosted';

/** A host agent specifies its node with this parameter in other requests to Consul's API. */
export const hostedParameter = 'hosted';

/** A host agent sends the id of its `NodeClaim` in this parameter when it asks for a session. */
export const claimParameter = 'hosted-claim';

/** These options show how soon the agent notices a change. A TTL check has its TTL as its interval. */
export type CheckPace = Pick<CheckBody, 'interval' | 'timeout' | (typeof thresholdFields)[number]>;

export function paceOf(check: CheckPace): CheckPace {
  const { interval, timeout, failures_before_critical, failures_before_warning, success_before_passing } = check;
  return { interval, timeout, failures_before_critical, failures_before_warning, success_before_passing };
}

/** A check that the agent runs, with its current result. */
export interface HostedCheck extends CheckPace {
  readonly id: string;
  readonly name: string;
  readonly notes: string;
  readonly kind: HostedCheckKind;
  readonly status: 'passing' | 'warning' | 'critical';
  /** The member keeps the first `maxOutputBytes` of the output. */
  readonly output: string;
  /** The agent sends a check of the node with each instance of the node, including the node's own. */
  readonly of_node: boolean;
  /** Whether an HTTP check uses HTTPS, which gives the service an `https://` interface. */
  readonly is_https?: boolean | undefined;
  /** The instance is removed when the check has been critical for so many seconds. A check of the node ignores it. */
  readonly remove_after?: number | undefined;
}

export interface HostedInstance {
  readonly node: HostNode;
  /** Agents without a claim can be distinguished only by their addresses. */
  readonly claim?: NodeClaim | undefined;
  /** The body of `agent/service/register` without checks, or `null` for the node's own instance. */
  readonly service: Readonly<Record<string, unknown>> | null;
  /** Only the node's own instance has this field. */
  readonly refused?: readonly RefusedService[] | undefined;
  /** The member adds the check `serfHealth`. */
  readonly checks: readonly HostedCheck[];
  /**
   * A hash of the targets of the service's checks, which the members do not see otherwise. The agent sends it if its
   * instances of this service at this address are different processes, as behind a proxy. For a service that is certainly no
   * earlier id, it is a hash of the id. Otherwise, a further id has `sameTargets` or `replacingTargets`.
   */
  readonly check_targets?: string | undefined;
  /**
   * The reason of the maintenance of the service or of its node, or `null` if there is none. Without this field, the
   * maintenance stays as the members have it. A maintenance of the node's own instance begins for all its services at once.
   */
  readonly maintenance?: string | null | undefined;
  /** The agent has started since its last write of this service, so the results may be those that it had saved. */
  readonly is_resumed?: boolean | undefined;
}

/**
 * Names the instance for heartbeats and for Manifest's own API. If a heartbeat for it fails with `service_not_found`,
 * `service_gone` or `lease_mismatch`, the agent sends the `HostedInstance` again. While another machine has the node's
 * name, that request fails with 409 and `lease_mismatch`.
 */
export interface HostedResult {
  readonly name: string;
  readonly id: string;
  readonly lease_id: number;
  /** Why the maintenance has not begun. The members have stored everything else. */
  readonly drain_refusal?: string | undefined;
}
