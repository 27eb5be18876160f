import { once } from 'node:events';
import net from 'node:net';
import { frameFlag, frameType } from '../../../../../src/server/http2/frames.ts';
import { settingId } from '../../../../../src/server/http2/settings.ts';
import { block, frame, numbers, opening, settings } from '../../../http2/frames.ts';

const { endHeaders, endStream } = frameFlag;
const { data, headers, rstStream, continuation, ping } = frameType;

const call = block(
  { name: ':method', value: 'POST' },
  { name: ':scheme', value: 'http' },
  { name: ':path', value: '/manifest.v1.Registry/ListServices' },
  { name: 'content-type', value: 'application/grpc' },
);
const emptyMessage = Buffer.alloc(5);
const many = (next: () => Buffer) => Buffer.concat(Array.from({ length: 500 }, next));
let streamId = -1;
const nextCall = () => {
  streamId += 2;
  return frame(headers, endHeaders, streamId, call);
};
const wholeCall = () => Buffer.concat([nextCall(), frame(data, endStream, streamId, emptyMessage)]);
/** Inserts a long field into the table. The block before it is complete, so that references can follow. */
const longField = Buffer.concat([Buffer.from([0x40, 1, 0x61, 0x7f, 0xa1, 0x1e]), Buffer.alloc(4_000, 0x62)]);

export const attacks: readonly (readonly [
  title: string,
  first: () => Buffer,
  next: () => Buffer,
  readsResponses: boolean,
])[] = [
  [
    'cancels each call at once (CVE-2023-44487)',
    () => opening,
    () => many(() => Buffer.concat([wholeCall(), frame(rstStream, 0, streamId, numbers(8))])),
    true,
  ],
  [
    'sends CONTINUATION without end (CVE-2024-27316)',
    () => Buffer.concat([opening, frame(headers, 0, 1, call)]),
    () => many(() => frame(continuation, 0, 1, Buffer.alloc(100))),
    true,
  ],
  [
    'sends PING and reads nothing (CVE-2019-9512)',
    () => opening,
    () => many(() => frame(ping, 0, 0, Buffer.alloc(8))),
    false,
  ],
  ['sends SETTINGS (CVE-2019-9515)', () => opening, () => many(() => frame(frameType.settings, 0, 0)), false],
  [
    'refers to a long field again and again',
    () => Buffer.concat([opening, frame(headers, endHeaders | endStream, 1, Buffer.concat([call, longField]))]),
    () =>
      many(() => {
        streamId += 2;
        return frame(headers, endHeaders | endStream, streamId + 2, Buffer.concat([call, Buffer.alloc(16_000, 0xbe)]));
      }),
    true,
  ],
  ['begins calls and sends no message', () => opening, () => many(nextCall), true],
  [
    'lets no response through (CVE-2019-9517)',
    () => Buffer.concat([opening, frame(frameType.settings, 0, 0, settings([settingId.initialWindowSize, 0]))]),
    () => many(wholeCall),
    true,
  ],
];

/**
 * Attacks from an address of its own, which only Linux has on loopback. Only one attack can run at a time.
 * @returns the socket, and a promise that resolves when it is closed
 */
export function attack(address: string, [_title, first, next, readsResponses]: (typeof attacks)[number]) {
  streamId = -1;
  const [host, port] = address.split(':');
  const socket = net.connect({ host, port: Number(port), localAddress: '127.0.0.2' }).on('error', () => {});
  if (readsResponses) socket.resume();
  socket.write(first());
  const closed = new Promise((resolve) => socket.once('close', resolve));
  const send = async () => {
    while (!socket.destroyed) {
      if (!socket.write(next())) await Promise.race([once(socket, 'drain'), closed]);
      await new Promise(setImmediate);
    }
  };
  return { socket, ended: send().catch(() => {}) };
}
