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
  /** Each query to a recursor takes a socket. The limit also ends a loop between the agent and its recursor. */
  recursions: 256,
};

export type AgentLimits = typeof agentLimits;

/** A response above this size is large. The agent reads few of them at a time, and remembers them apart from the others. */
export const largeBytes = mebibyte;

/** The agent keeps half of its open files, up to this number, for its checks, its own requests and its data. */
const reservedFiles = 1_024;

/**
 * Lowers all limits that cost open files by one factor, until programs cannot take the agent's reserve.
 * @param listeners on how many addresses the agent serves HTTP or HTTPS, and DNS
 */
export function limitsWithin(
  openFiles: number,
  listeners: { readonly http: number; readonly dns: number },
): AgentLimits {
  const { connections, requests, blockingQueries, dnsConnections, recursions } = agentLimits;
  // A forwarded request takes a connection to a member besides that of its caller.
  const needed =
    listeners.http * connections + requests + blockingQueries + listeners.dns * dnsConnections + recursions;
  const factor = (openFiles - Math.min(openFiles / 2, reservedFiles)) / needed;
  if (factor >= 1) return agentLimits;
  const lowered = (limit: number) => Math.max(1, Math.floor(limit * factor));
  return {
    ...agentLimits,
    connections: lowered(connections),
    requests: lowered(requests),
    blockingQueries: lowered(blockingQueries),
    dnsConnections: lowered(dnsConnections),
    recursions: lowered(recursions),
  };
}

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
