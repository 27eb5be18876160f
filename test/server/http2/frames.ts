import {
  clientPreface,
  defaultFrameBytes,
  frameFlag,
  frameHeaderBytes,
  frameType,
} from '../../../src/server/http2/frames.ts';
import { HpackEncoder } from '../../../src/server/http2/hpack/encoder.ts';
import type { FieldLine } from '../../../src/server/http2/hpack/tables.ts';
import { Output } from '../../../src/server/http2/output.ts';

export interface SentFrame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  readonly payload: Buffer;
}

export function frame(type: number, flags: number, streamId: number, payload: Uint8Array | string = ''): Buffer {
  const header = Buffer.alloc(frameHeaderBytes);
  header.writeUIntBE(payload.length, 0, 3);
  header[3] = type;
  header[4] = flags;
  header.writeUInt32BE(streamId, 5);
  return Buffer.concat([header, Buffer.from(payload as string, 'latin1')]);
}

export function numbers(...values: readonly number[]): Buffer {
  const bytes = Buffer.alloc(values.length * 4);
  for (const [position, value] of values.entries()) bytes.writeUInt32BE(value, position * 4);
  return bytes;
}

/** The payload of SETTINGS. */
export function settings(...entries: readonly (readonly [id: number, value: number])[]): Buffer {
  return Buffer.concat(entries.map(([id, value]) => Buffer.concat([Buffer.from([0, id]), numbers(value)])));
}

export const opening = Buffer.concat([clientPreface, frame(frameType.settings, 0, 0)]);

/** A field block that refers to no earlier one. */
export function block(...fields: readonly FieldLine[]): Buffer {
  const out = new Output();
  new HpackEncoder(new Set()).encode(fields, out);
  return out.take();
}

export const post: readonly FieldLine[] = [
  { name: ':method', value: 'POST' },
  { name: ':scheme', value: 'http' },
  { name: ':path', value: '/a' },
];

/** HEADERS of a whole request, or of its beginning. Long fields follow in CONTINUATION. */
export function request(streamId: number, isEnd = true, ...fields: readonly FieldLine[]): Buffer {
  const bytes = block(...post, ...fields);
  const frames: Buffer[] = [];
  for (let at = 0; at < bytes.length; at += defaultFrameBytes) {
    const type = at === 0 ? frameType.headers : frameType.continuation;
    const isLast = at + defaultFrameBytes >= bytes.length;
    const flags = (isLast ? frameFlag.endHeaders : 0) | (at === 0 && isEnd ? frameFlag.endStream : 0);
    frames.push(frame(type, flags, streamId, bytes.subarray(at, at + defaultFrameBytes)));
  }
  return Buffer.concat(frames);
}

export function framesOf(bytes: Buffer): SentFrame[] {
  const frames: SentFrame[] = [];
  for (let at = 0; at < bytes.length;) {
    const end = at + frameHeaderBytes + bytes.readUIntBE(at, 3);
    frames.push({
      type: bytes[at + 3] ?? 0,
      flags: bytes[at + 4] ?? 0,
      streamId: bytes.readUInt32BE(at + 5),
      payload: bytes.subarray(at + frameHeaderBytes, end),
    });
    at = end;
  }
  return frames;
}
