/** How long a connection to a peer waits for what, in milliseconds. */
export interface TransportTimings {
  /** Until an IP address has accepted a connection. */
  readonly connectTimeoutMs: number;
  /** From there to the end of the handshake. Doubles after each timeout: an overloaded machine would otherwise never finish one. */
  readonly handshakeTimeoutMs: number;
  /** The first pause before another attempt: short, because an election may wait for a peer that has just come back. */
  readonly firstRetryMs: number;
  readonly longestRetryMs: number;
  /** The same where a peer refused: long, because only an operator can fix that. */
  readonly firstRefusedRetryMs: number;
  readonly longestRefusedRetryMs: number;
  /** A stream that lasted for this long was no failed attempt. */
  readonly stableMs: number;
  /** A connection that was interrupted for this long has a problem. A restart of the peer is shorter. */
  readonly problemMs: number;
  /** A peer that is stopped or cut off closes nothing: only a ping that goes unanswered tells. */
  readonly keepaliveTimeMs: number;
  readonly keepaliveTimeoutMs: number;
}

/** The longest handshake timeout, relative to `handshakeTimeoutMs`. */
export const mostHandshakeTimeouts = 4;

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
