import { constants, type IncomingHttpHeaders } from 'node:http2';
import { unescape as percentDecoded } from 'node:querystring';
import { status as grpcStatus } from '@grpc/grpc-js';
import { maxResponseBytes } from '../../../client/grpc/channel.ts';
import { environmentHeader, ownEnvironmentHeader } from '../../../shared/listeners/agent-protocol.ts';
import type { Exchange } from '../../api/grpc/calls.ts';
import { MessageReader, withPrefix } from '../../api/grpc/protocol/message-reader.ts';
import type { ServerCall } from '../../api/grpc/protocol/server-call.ts';
import type { CallStatus } from '../../api/grpc/protocol/status.ts';
import { requestIdHeader } from '../../api/request-id.ts';
import type { MemberChoice, Upstream } from './member-choice.ts';

/** These codes blame the client, so another member would respond in the same way. */
const causedByClient: ReadonlySet<number> = new Set([
  grpcStatus.OK,
  grpcStatus.INVALID_ARGUMENT,
  grpcStatus.DEADLINE_EXCEEDED,
  grpcStatus.PERMISSION_DENIED,
  grpcStatus.UNAUTHENTICATED,
]);

/** These headers tell the member who asks. */
const callerHeaders = ['authorization', environmentHeader, ownEnvironmentHeader];

/**
 * Passes the messages of one stream to a member and back, without decoding them. Each direction waits until its
 * receiver has taken a message, so that the member notices a slow client and sends it only the newest state.
 */
export async function forwardStream(exchange: Exchange, members: MemberChoice): Promise<void> {
  const { call, stream: client } = exchange;
  const ofCaller = callerHeaders.map((name) => [name, client.header(name)]).filter(([, value]) => value !== undefined);
  const upstream = await members.open({
    ':method': 'POST',
    ':path': client.head.path,
    'content-type': 'application/grpc',
    te: 'trailers',
    [requestIdHeader]: call.arrival.requestId,
    ...Object.fromEntries(ofCaller),
  });
  const { address, stream } = upstream;
  const cancel = () => {
    stream.close(constants.NGHTTP2_CANCEL);
    stream.destroy();
  };
  // An error also ends the responses, and is handled there.
  stream.on('error', () => {});
  call.signal.addEventListener('abort', cancel);
  if (call.signal.aborted) cancel();
  void forwardRequests(client, upstream);
  const status = await forwardResponses(upstream, exchange).finally(cancel);
  if (call.signal.aborted) throw call.endReason;
  if (!causedByClient.has(status.code)) members.avoid(address);
  client.sendStatus(status);
}

async function forwardRequests(client: ServerCall, { stream }: Upstream): Promise<void> {
  const held = client.client.newHeld();
  for (;;) {
    const [message] = await client.next((bytes) => withPrefix(bytes));
    if (!stream.writable) return;
    if (message === undefined) return void stream.end();
    held.set(message.length);
    await new Promise<void>((resolve) => {
      const proceed = () => {
        stream.off('close', proceed);
        resolve();
      };
      stream.once('close', proceed).write(message, proceed);
    });
    held.set(0);
  }
}

/** @returns the status with which the member has ended the stream, or `UNAVAILABLE` if the stream broke */
async function forwardResponses({ address, session, stream }: Upstream, exchange: Exchange): Promise<CallStatus> {
  let status: CallStatus = {
    code: grpcStatus.UNAVAILABLE,
    details: `The gateway has lost the member at ${address}. The next stream goes to another member.`,
  };
  const readStatus = ({ 'grpc-status': code, 'grpc-message': message = '' }: IncomingHttpHeaders) => {
    if (/^\d{1,2}$/.test(String(code))) status = { code: Number(code), details: percentDecoded(String(message)) };
  };
  stream.once('response', readStatus).once('trailers', readStatus);
  const reader = new MessageReader((length) => {
    if (length > maxResponseBytes) throw new Error('The response is too long.');
  });
  try {
    for await (const chunk of stream) {
      session.receivedData();
      reader.add(chunk);
      for (let message = reader.next(); message; message = reader.next()) await exchange.sendCounted(message);
    }
  } catch {
    // `status` already describes a broken stream.
  }
  return status;
}
