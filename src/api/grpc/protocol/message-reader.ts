import { gunzipSync } from 'node:zlib';
import { status as grpcStatus } from '@grpc/grpc-js';

/** Before each message: a byte that says whether it is compressed, and its length. */
const prefixBytes = 5;

/** Limits the work that a byte from a client can cause. Batches of heartbeats become about 10 times smaller. */
const mostCompression = 100;

/** Blocks without content take about 50 ms for each MiB, and no limit of the uncompressed length ends that work. */
const mostCompressedBytes = 1024 * 1024;

const empty = Buffer.alloc(0);
const smallestBytes = 64;

/**
 * Reads length-prefixed messages (gRPC over HTTP/2, "Length-Prefixed-Message") from parts of any size. What waits is one
 * buffer, so that a client cannot take much memory with many tiny parts.
 */
export class MessageReader {
  readonly #checkLength: (length: number) => void;
  readonly #encoding: string;
  /** The bytes from `#start` to `#end` wait. */
  #buffer: Buffer = empty;
  #start = 0;
  #end = 0;
  /** The buffer is not a part of what the socket received. */
  #isCopy = false;

  /**
   * @param checkLength throws a status to refuse a message as soon as its length is known
   * @param encoding the header `grpc-encoding`
   */
  constructor(checkLength: (length: number) => void, encoding = 'identity') {
    this.#encoding = encoding;
    this.#checkLength = checkLength;
  }

  /** Memory of messages that are not complete, or that were not taken. */
  get waitingBytes(): number {
    return this.#end - this.#start;
  }

  /** @param part is not copied before `keep` */
  add(part: Buffer): void {
    if (this.waitingBytes === 0) {
      this.#buffer = part;
      this.#start = 0;
      this.#end = part.length;
      this.#isCopy = false;
      return;
    }
    if (!this.#isCopy || this.#end + part.length > this.#buffer.length) this.#move(part.length);
    part.copy(this.#buffer, this.#end);
    this.#end += part.length;
  }

  /** Whether the next message is complete, not compressed, and has at most this length. */
  hasShortMessage(mostBytes: number): boolean {
    if (this.waitingBytes < prefixBytes || this.#buffer[this.#start] !== 0) return false;
    return this.#buffer.readUInt32BE(this.#start + 1) <= Math.min(mostBytes, this.waitingBytes - prefixBytes);
  }

  /** @returns the next message if it is complete. It is a part of a larger buffer. @throws a status */
  next(): Buffer | null {
    if (this.waitingBytes < prefixBytes) return null;
    const length = this.#buffer.readUInt32BE(this.#start + 1);
    const flag = this.#buffer[this.#start];
    if (flag !== 0 && (flag !== 1 || this.#encoding !== 'gzip')) throw wrongCompression(flag, this.#encoding);
    this.#checkLength(length);
    if (flag === 1 && length > mostCompressedBytes) {
      const details = `A compressed message can have at most ${mostCompressedBytes} bytes. Send less at once.`;
      throw { code: grpcStatus.RESOURCE_EXHAUSTED, details };
    }
    const start = this.#start + prefixBytes;
    if (this.#end < start + length) return null;
    const message = this.#buffer.subarray(start, start + length);
    this.#start = start + length;
    if (this.waitingBytes === 0) this.#buffer = empty;
    // Only the bytes that wait are counted, so one of them must not keep the buffer of a long message.
    else if (this.#isCopy && this.#buffer.length > Math.max(smallestBytes, 4 * this.waitingBytes)) this.#move(0);
    return flag === 0 ? message : this.#decompressed(message);
  }

  /** The last four bytes of gzip state the length (RFC 1952, 2.3.1), so it is checked before any work is done. */
  #decompressed(message: Buffer): Buffer {
    const length = message.length < 4 ? 0 : message.readUInt32LE(message.length - 4);
    this.#checkLength(length);
    if (length > mostCompression * message.length) {
      const details = `The message is compressed by a factor of more than ${mostCompression}. Send it uncompressed.`;
      throw { code: grpcStatus.RESOURCE_EXHAUSTED, details };
    }
    try {
      return gunzipSync(message, { maxOutputLength: length + 1, chunkSize: length + smallestBytes });
    } catch {
      throw { code: grpcStatus.INTERNAL, details: 'The message is not valid gzip.' };
    }
  }

  /** Copies what waits: a few bytes must not keep all that the socket received. */
  keep(): void {
    if (this.waitingBytes > 0 && !this.#isCopy) this.#move(0);
  }

  /** Moves what waits to a new buffer with room for more. */
  #move(moreBytes: number): void {
    const waiting = this.#buffer.subarray(this.#start, this.#end);
    // Not a part of Node's pool, which would stay as long as this.
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(smallestBytes, waiting.length + moreBytes, waiting.length * 2));
    waiting.copy(this.#buffer);
    this.#start = 0;
    this.#end = waiting.length;
    this.#isCopy = true;
  }
}

/** With the codes that gRPC specifies in its document on compression. */
function wrongCompression(flag: number | undefined, encoding: string) {
  return flag === 1 && encoding !== 'identity'
    ? { code: grpcStatus.UNIMPLEMENTED, details: 'This compression is not supported. Use gzip, or none.' }
    : { code: grpcStatus.INTERNAL, details: 'The compressed flag of the message does not match grpc-encoding.' };
}

/** @param length of the message, if this is only its beginning */
export function withPrefix(message: Uint8Array, length = message.length): Buffer {
  const bytes = Buffer.allocUnsafe(prefixBytes + message.length);
  bytes[0] = 0;
  bytes.writeUInt32BE(length, 1);
  bytes.set(message, prefixBytes);
  return bytes;
}
