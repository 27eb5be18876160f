import { frameSizeError, protocolError } from './errors.ts';
import { clientPreface, defaultFrameBytes, frameFlag, frameHeaderBytes, frameType } from './frames.ts';

export interface Frame {
  readonly type: number;
  readonly flags: number;
  readonly streamId: number;
  /** The payload is a view of the received buffer, not a copy. */
  readonly payload: Buffer;
}

/** Divides the bytes of a client into frames (RFC 9113, sections 3.4 and 4.1). */
export class FrameReader {
  /** The received bytes of an incomplete frame or preface. */
  #rest: Buffer | null = null;
  #hasPreface = false;
  #hasSettings = false;
  /** The number of bytes from the start of the last yielded frame to the end of the received bytes. */
  bytesFromFrame = 0;

  get incompleteBytes(): number {
    return this.#rest?.length ?? 0;
  }

  /**
   * Yields each complete frame, and keeps an incomplete rest for the next call.
   * @throws ConnectionError
   */
  *read(received: Buffer): Generator<Frame, void> {
    const bytes = this.#rest ? Buffer.concat([this.#rest, received]) : received;
    this.#rest = null;
    let at = this.#hasPreface ? 0 : this.#readPreface(bytes);
    while (this.#hasPreface && bytes.length - at >= frameHeaderBytes) {
      const length = bytes.readUIntBE(at, 3);
      if (length > defaultFrameBytes) throw frameSizeError('a frame is too long');
      const start = at + frameHeaderBytes;
      if (bytes.length - start < length) break;
      const [type, flags] = [bytes[at + 3] as number, bytes[at + 4] as number];
      const isSettings = type === frameType.settings && !(flags & frameFlag.ack);
      if (!this.#hasSettings && !isSettings) throw protocolError('the first frame is not SETTINGS');
      this.#hasSettings = true;
      const streamId = bytes.readUInt32BE(at + 5) & 0x7fff_ffff;
      this.bytesFromFrame = bytes.length - at;
      at = start + length;
      yield { type, flags, streamId, payload: bytes.subarray(start, at) };
    }
    // The rest is copied, so that these few bytes do not keep the whole buffer in memory.
    if (at < bytes.length) this.#rest = Buffer.from(bytes.subarray(at));
  }

  /** @returns where the first frame begins */
  #readPreface(bytes: Buffer): number {
    const length = Math.min(bytes.length, clientPreface.length);
    if (bytes.compare(clientPreface, 0, length, 0, length) !== 0) throw protocolError('this port speaks HTTP/2');
    this.#hasPreface = length === clientPreface.length;
    return this.#hasPreface ? length : 0;
  }
}

/**
 * Returns the payload of a DATA or HEADERS frame without its padding (sections 6.1 and 6.2).
 * @throws ConnectionError
 */
export function withoutPadding({ flags, payload }: Frame): Buffer {
  if (!(flags & frameFlag.padded)) return payload;
  const padding = payload[0];
  if (padding === undefined) throw frameSizeError('the length of the padding is missing');
  if (1 + padding > payload.length) throw protocolError('the padding is longer than its frame');
  return payload.subarray(1, payload.length - padding);
}
