import type { PeerChannel } from './channels.ts';
import type { PeerMessage } from './transport.ts';

export function channelOf(message: PeerMessage): PeerChannel {
  const { type } = message;
  return type === 'snapshot-chunk' || type === 'snapshot-ack' || type === 'history-page' ? 'snapshots' : 'exchange';
}

export interface QueueLimits {
  readonly maxMessages: number;
  readonly maxBytes: number;
}

/**
 * Limits on queued and in-flight messages. When a queue is full, new messages are dropped, and the peer is reported as
 * unreachable.
 */
export interface TransportLimits {
  /** The limits of the send queue for one peer, by channel. */
  readonly queue: Readonly<Record<PeerChannel, QueueLimits>>;
  /** The approximate size limit of one batch of messages. A larger message is sent alone. */
  readonly maxBatchBytes: number;
  /**
   * The most bytes that are written to a stream and not on the wire yet. Further messages stay queued and form batches.
   */
  readonly maxInflightBytes: number;
  /** The size limit of a received batch. A larger batch ends its stream. */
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
  // The largest valid message forwards 256 registrations of 10 KiB each.
  maxReceiveBytes: 8 * mebibyte,
};
