import * as grpc from '@grpc/grpc-js';
import { channels, type PeerChannel } from '../channels.ts';
import type { TransportTimings } from './timings.ts';

const methodNames: Readonly<Record<PeerChannel, string>> = { exchange: 'Exchange', snapshots: 'Snapshots' };

/** The path of a channel's method in `proto/internal/raft.proto`. */
export function channelPath(channel: PeerChannel): string {
  return `/manifest.raft.v1.Peer/${methodNames[channel]}`;
}

/** Wraps bytes in a Buffer without copying them, as gRPC needs it for encoded batches. */
export function toBuffer(bytes: Uint8Array): Buffer {
  return Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength);
}

/** The definition of the gRPC service `Peer`. Batches pass through as bytes, because `peer-codec.ts` encodes them. */
export const peerService = Object.fromEntries(
  channels.map((channel) => [
    channel,
    {
      path: channelPath(channel),
      requestStream: true,
      responseStream: false,
      requestSerialize: toBuffer,
      requestDeserialize: (bytes: Buffer) => bytes,
      responseSerialize: toBuffer,
      responseDeserialize: (bytes: Buffer) => bytes,
    } satisfies grpc.MethodDefinition<Uint8Array, Uint8Array>,
  ]),
);

/** Returns the keepalive options that both the client and the server use. */
export function keepaliveOptions({ keepaliveTimeMs, keepaliveTimeoutMs }: TransportTimings): grpc.ChannelOptions {
  return {
    'grpc.keepalive_time_ms': keepaliveTimeMs,
    'grpc.keepalive_timeout_ms': keepaliveTimeoutMs,
    'grpc.keepalive_permit_without_calls': 1,
  };
}

const refusals: ReadonlySet<grpc.status> = new Set([
  grpc.status.FAILED_PRECONDITION,
  grpc.status.INVALID_ARGUMENT,
  grpc.status.PERMISSION_DENIED,
  grpc.status.RESOURCE_EXHAUSTED,
  grpc.status.UNAUTHENTICATED,
  grpc.status.UNIMPLEMENTED,
]);

/** Whether a stream's status means that the peer refused the messages, as opposed to a lost connection. */
export function isRefusal(code: grpc.status): boolean {
  return refusals.has(code);
}
