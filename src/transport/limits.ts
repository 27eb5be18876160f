import type { PeerMessage } from './transport.ts';

/** Peers talk on two lanes, each a connection of its own: a snapshot never stands before a heartbeat. */
export const lanes = ['exchange', 'snapshots'] as const;
export type Lane = (typeof lanes)[number];

export function laneOf(message: PeerMessage): Lane {
  const { type } = message;
  return type === 'snapshot-chunk' || type === 'snapshot-ack' || type === 'history-page' ? 'snapshots' : 'exchange';
}

export interface QueueLimits {
  readonly maxMessages: number;
  readonly maxBytes: number;
}

/** What may wait or travel at once. Past a limit messages are dropped, newest first, and the peer is said unreachable. */
export interface TransportLimits {
  /** Messages to one peer that wait for their turn on a lane. */
  readonly queue: Readonly<Record<Lane, QueueLimits>>;
  /** Messages of about this size together travel as one batch; a larger message travels alone. */
  readonly maxBatchBytes: number;
  /** Bytes handed to a stream and not yet on the wire. What waits above it still gathers into batches. */
  readonly maxInflightBytes: number;
  /** A larger batch breaks the stream that it comes on. */
  readonly maxReceiveBytes: number;
}

const mebibyte = 1024 * 1024;

/**
 * HTTP/2 lets a peer send this much in each round trip. A message counts as a sign of life only when it is complete, so
 * longer ones would make a distant peer seem silent.
 */
export const flowControlWindowBytes = 64 * 1024;

export const defaultLimits: TransportLimits = {
  queue: {
    exchange: { maxMessages: 4_096, maxBytes: 32 * mebibyte },
    snapshots: { maxMessages: 64, maxBytes: 32 * mebibyte },
  },
  maxBatchBytes: flowControlWindowBytes,
  maxInflightBytes: mebibyte,
  // The largest message forwards 256 registrations of 10 KiB each.
  maxReceiveBytes: 8 * mebibyte,
};
