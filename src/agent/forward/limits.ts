const mebibyte = 1024 * 1024;

/** What the programs of a host can use of their agent. The agent's own requests count for none of these limits. */
export const agentLimits = {
  /** This limit applies to each address on which the agent serves HTTP. */
  connections: 2_048,
  /** Requests in progress, without blocking queries and watches. */
  requests: 1_024,
  blockingQueries: 1_024,
  bodyBytes: 2 * mebibyte,
  /** All bodies of requests in progress, and all responses that their callers have not read. */
  heldBytes: 32 * mebibyte,
  /** A request must arrive completely within this time. */
  receiveMs: 30_000,
  dnsQueries: 1_024,
  dnsConnections: 128,
};

export type AgentLimits = typeof agentLimits;

/**
 * How many requests of each kind are at the members at one time. Further requests wait in the agent. A member counts
 * the whole host as one client, and these numbers are far below the share of one client. So a flood from a program
 * cannot get the agent's registrations refused, and delays no request of another kind.
 */
export const laneSizes = {
  heartbeat: Number.POSITIVE_INFINITY,
  /** These writes give the members what they have lost, before its lease ends. Programs cannot cause them. */
  recovery: 16,
  own: 8,
  renewal: 32,
  dns: 32,
  request: 64,
  /** A member has a separate budget for blocking queries and watches. */
  blocking: Number.POSITIVE_INFINITY,
};

export type LaneName = keyof typeof laneSizes;
