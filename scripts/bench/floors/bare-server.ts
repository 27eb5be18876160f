import { type AddressInfo, createServer, type Socket } from 'node:net';
import { framed } from '../load/grpc-frame.ts';
import { frame, frameFlag, frameHeaderBytes, frameType, largestFrameBytes, preface } from '../load/http2-frames.ts';

const clientPrefaceBytes = 24;

/** A connection has one request at a time, so it is enough to find the end of its head. */
function serveRest(socket: Socket, response: Buffer): void {
  socket.on('data', (bytes) => {
    if (bytes.includes('\r\n\r\n')) socket.write(response);
  });
}

/** The frames of a successful call, without a stream id. */
function grpcFrames(message: Buffer): Buffer[] {
  const head = Buffer.from('\x88\x0f\x10\x10application/grpc', 'latin1');
  const trailer = Buffer.from('\x00\x0bgrpc-status\x010', 'latin1');
  const content = framed(message);
  const frames = [frame(frameType.headers, frameFlag.endHeaders, 0, head)];
  for (let at = 0; at < content.length; at += largestFrameBytes) {
    frames.push(frame(frameType.data, 0, 0, content.subarray(at, at + largestFrameBytes)));
  }
  return [...frames, frame(frameType.headers, frameFlag.endHeaders | frameFlag.endStream, 0, trailer)];
}

/** Ignores flow control: the generators open windows that are larger than all responses in flight. */
function serveGrpc(socket: Socket, frames: readonly Buffer[]): void {
  let rest: Buffer = Buffer.alloc(0);
  let at = clientPrefaceBytes;
  socket.write(preface().subarray(clientPrefaceBytes));
  socket.on('data', (chunk) => {
    const bytes = rest.length === 0 ? chunk : Buffer.concat([rest, chunk]);
    const streamIds: number[] = [];
    while (at + frameHeaderBytes <= bytes.length) {
      const [type, isFlagged] = [bytes[at + 3], ((bytes[at + 4] ?? 0) & 1) === 1];
      if (type === frameType.data && isFlagged) streamIds.push(bytes.readUInt32BE(at + 5));
      if (type === frameType.settings && !isFlagged) socket.write(frame(type, frameFlag.ack, 0, Buffer.alloc(0)));
      at += frameHeaderBytes + bytes.readUIntBE(at, 3);
    }
    rest = bytes.subarray(at);
    at = Math.max(0, at - bytes.length);
    if (streamIds.length > 0) socket.write(responsesTo(streamIds, frames));
  });
}

function responsesTo(streamIds: readonly number[], frames: readonly Buffer[]): Buffer {
  const output = Buffer.allocUnsafe(streamIds.length * frames.reduce((sum, { length }) => sum + length, 0));
  let at = 0;
  for (const streamId of streamIds) {
    for (const bytes of frames) {
      output.set(bytes, at);
      output.writeUInt32BE(streamId, at + 5);
      at += bytes.length;
    }
  }
  return output;
}

// The process of `bare-socket.ts`: it responds to every request with the bytes in the first message of its parent.
process.once('message', ({ kind, response }: { readonly kind: 'rest' | 'grpc'; readonly response: Buffer }) => {
  const frames = grpcFrames(response);
  const server = createServer({ noDelay: true }, (socket) => {
    socket.on('error', () => {});
    if (kind === 'rest') serveRest(socket, response);
    else serveGrpc(socket, frames);
  });
  server.listen(0, '127.0.0.1', () => process.send?.((server.address() as AddressInfo).port));
});
process.on('disconnect', () => process.exit());
