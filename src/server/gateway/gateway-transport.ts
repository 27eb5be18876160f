import type { Attempts } from '../../client/calls/attempts.ts';
import type { ClientTransport, RemoteMember } from '../../client/calls/member.ts';
import { Channel } from '../../client/grpc/channel.ts';
import { grpcMember, grpcTransport } from '../../client/grpc/grpc-member.ts';
import { processScheduler } from '../../shared/base/runtime/scheduler.ts';
import type { CallOptions } from '../../shared/model/service.ts';

/** A shorter response takes less than a millisecond to decode. */
const longResponseBytes = 16 * 1024;

/** A member as the gateway sees it: with the methods of `manifest.v1.Gateway`. */
export interface GatewayMember extends RemoteMember {
  readonly channel: Channel;
}

/** Sends a call that the client has no method for to the members, with the retries of the client. */
export type CallMembers = <Response>(
  method: 'GetServices' | 'ExtendLeases' | 'WhoAmI',
  request: object,
  options: CallOptions,
) => Promise<Response>;

/**
 * The gRPC transport, changed so that reads cannot delay heartbeats. Heartbeats have a connection of their own to each member,
 * and a long response waits in the queue before it is decoded.
 */
export const gatewayTransport: ClientTransport = {
  ...grpcTransport,
  connect(address, ca): GatewayMember {
    const forHeartbeats = grpcTransport.connect(address, ca);
    const channel = new Channel(address, ca, ({ length }) =>
      length < longResponseBytes ? undefined : processScheduler.waitInLane('long'),
    );
    return {
      ...grpcMember(channel),
      channel,
      heartbeat: (target, options) => forHeartbeats.heartbeat(target, options),
      heartbeats: (targets, options) => forHeartbeats.heartbeats(targets, options),
      close() {
        forHeartbeats.close();
        channel.close();
      },
    };
  },
};

/** @param attempts that use `gatewayTransport` */
export function callingMembers(attempts: Attempts): CallMembers {
  return <Response>(method: string, request: object, options: CallOptions): Promise<Response> =>
    attempts.call(options, { isWrite: false, isUnlimited: true }, (member, attempt) =>
      (member as GatewayMember).channel.call<Response>(method, request, attempt),
    );
}
