/** What the members store of the checks and the claim of a host agent. `model/nodes/hosted.ts` has its request. */

/** The limit for the checks of one service together with the checks of its node. */
export const maxHostedChecks = 31;

/** The key of the metadata under which the members store `HostedInstance.check_targets`. */
export const checkTargetsKey = 'manifest_check_targets';

/** The agent sends this text instead of a hash if it has compared an id with the others at its address, and none differs. */
export const sameTargets = 'same';

/** Works like `sameTargets`, for an id that replaces the earlier ones because of `one_id_per_address`. */
export const replacingTargets = 'replacing';

/** A TTL check makes no probe that could take time, so the agent sends this timeout in seconds for it. */
export const ttlCheckTimeout = 1;

export const hostedCheckKinds = ['http', 'tcp', 'grpc', 'h2ping', 'script', 'ttl'] as const;

export type HostedCheckKind = (typeof hostedCheckKinds)[number];

/**
 * Tells apart the agents that ask for one name. It is no identity of the node and no secret: any agent gets a name whose
 * holder is silent.
 */
export interface NodeClaim {
  /** The id stays through a restart of the agent, and changes with a reboot. */
  readonly id: string;
  /** The id from before the reboot, with which the machine gets its name back at once. */
  readonly previous?: string | undefined;
}
