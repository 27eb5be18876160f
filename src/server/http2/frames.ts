import type { Output } from './output.ts';

/** The frame types of RFC 9113, section 6. */
export const frameType = {
  data: 0x0,
  headers: 0x1,
  priority: 0x2,
  rstStream: 0x3,
  settings: 0x4,
  pushPromise: 0x5,
  ping: 0x6,
  goAway: 0x7,
  windowUpdate: 0x8,
  continuation: 0x9,
} as const;

export const frameFlag = { ack: 0x1, endStream: 0x1, endHeaders: 0x4, padded: 0x8, priority: 0x20 } as const;

export const frameHeaderBytes = 9;

/** The initial value of SETTINGS_MAX_FRAME_SIZE, which is also the smallest value that a peer may choose. */
export const defaultFrameBytes = 16_384;

/** What a client sends first (section 3.4). */
export const clientPreface = Buffer.from('PRI * HTTP/2.0\r\n\r\nSM\r\n\r\n', 'latin1');

/**
 * Writes the header of a frame. The caller must write all of the payload: the buffer contains old memory of the process.
 * @returns where the payload begins
 */
export function appendFrame(out: Output, type: number, flags: number, streamId: number, length: number): number {
  const at = out.append(frameHeaderBytes + length);
  writeFrameHeader(out.bytes, at, type, flags, streamId, length);
  return at + frameHeaderBytes;
}

export function appendFrameOf(out: Output, type: number, flags: number, streamId: number, payload: Buffer): void {
  // `appendFrame` can replace `out.bytes`, so it must run before `out.bytes` is read.
  const at = appendFrame(out, type, flags, streamId, payload.length);
  payload.copy(out.bytes, at);
}

export function writeFrameHeader(
  bytes: Buffer,
  at: number,
  type: number,
  flags: number,
  streamId: number,
  length: number,
): void {
  bytes[at] = length >>> 16;
  bytes[at + 1] = length >>> 8;
  bytes[at + 2] = length;
  bytes[at + 3] = type;
  bytes[at + 4] = flags;
  writeUint32(bytes, at + 5, streamId);
}

export function writeUint32(bytes: Buffer, at: number, value: number): void {
  bytes[at] = value >>> 24;
  bytes[at + 1] = value >>> 16;
  bytes[at + 2] = value >>> 8;
  bytes[at + 3] = value;
}

/** Appends a frame whose payload is a single 32-bit number. */
export function appendNumberFrame(out: Output, type: number, streamId: number, value: number): void {
  const at = appendFrame(out, type, 0, streamId, 4);
  writeUint32(out.bytes, at, value);
}
