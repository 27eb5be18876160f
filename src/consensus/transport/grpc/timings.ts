/** The timeouts and retry delays of a peer connection, in milliseconds. */
export interface TransportTimings {
  /** How long to wait for the TCP connection, after the name is resolved. */
  readonly connectTimeoutMs: number;
  /**
   * How long to wait for the handshake. The value doubles after each timeout, so that an overloaded machine can finish
   * one.
   */
  readonly handshakeTimeoutMs: number;
  /**
   * The first delay before a reconnect. It is short, because an election may depend on a peer that has just come back.
   */
  readonly firstRetryMs: number;
  readonly longestRetryMs: number;
  /** The first delay after a peer has refused this member. It is long, because only an operator can fix the cause. */
  readonly firstRefusedRetryMs: number;
  readonly longestRefusedRetryMs: number;
  /** A stream that lasts this long counts as stable, which resets the backoff. */
  readonly stableMs: number;
  /** A connection that is down for this long is reported as a problem. A normal restart of the peer takes less time. */
  readonly problemMs: number;
  /**
   * The interval of keepalive pings. A frozen or partitioned peer closes no socket, so only an unanswered ping reveals
   * it.
   */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** The longest handshake timeout, as a multiple of `handshakeTimeoutMs`. */
export const maxHandshakeTimeouts = 4;

export const defaultTimings: TransportTimings = {
  connectTimeoutMs: 1_000,
  handshakeTimeoutMs: 3_000,
  firstRetryMs: 50,
  longestRetryMs: 250,
  firstRefusedRetryMs: 1_000,
  longestRefusedRetryMs: 10_000,
  stableMs: 1_000,
  problemMs: 5_000,
  keepaliveTimeMs: 2_000,
  keepaliveTimeoutMs: 2_000,
};
