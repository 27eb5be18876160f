import { gunzipSync } from 'node:zlib';
import { status as grpcStatus } from '@grpc/grpc-js';

/** Each message has a prefix: one byte that says whether it is compressed, and four bytes for its length. */
const prefixBytes = 5;

/**
 * The highest compression ratio that is accepted. It limits the work that one byte from a client can cause. Batches of
 * heartbeats have a ratio of about 10.
 */
const maxCompression = 100;

/**
 * The size limit for a compressed message. Empty deflate blocks take about 50 ms per MiB, and a limit on the
 * uncompressed size would not stop that work.
 */
const maxCompressedBytes = 1024 * 1024;

const empty = Buffer.alloc(0);
const smallestBytes = 64;

/**
 * Reads length-prefixed messages (gRPC over HTTP/2, "Length-Prefixed-Message") from chunks of any size. Unread bytes
 * are kept in a single buffer, so that a client cannot use much memory by sending many tiny chunks.
 */
export class MessageReader {
  readonly #checkLength: (length: number) => void;
  readonly #encoding: string;
  /** The bytes from `#start` to `#end` are unread. */
  #buffer: Buffer = empty;
  #start = 0;
  #end = 0;
  /** Whether `#buffer` is this reader's own copy, and not a view of a packet from the socket. */
  #isCopy = false;

  /**
   * @param checkLength is called as soon as a message's length is known, and throws a gRPC status to refuse the message
   * @param encoding the value of the header `grpc-encoding`
   */
  constructor(checkLength: (length: number) => void, encoding = 'identity') {
    this.#encoding = encoding;
    this.#checkLength = checkLength;
  }

  /** The size of the messages that are incomplete, or that `next` has not returned yet. */
  get waitingBytes(): number {
    return this.#end - this.#start;
  }

  /** Appends received bytes. The reader may refer to `part` without copying it until `keep` is called. */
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
  hasShortMessage(maxBytes: number): boolean {
    if (this.waitingBytes < prefixBytes || this.#buffer[this.#start] !== 0) return false;
    return this.#buffer.readUInt32BE(this.#start + 1) <= Math.min(maxBytes, this.waitingBytes - prefixBytes);
  }

  /**
   * Returns the next message, or `null` if it is incomplete. The result may be a view of a larger buffer.
   * @throws a gRPC status if the message is refused
   */
  next(): Buffer | null {
    if (this.waitingBytes < prefixBytes) return null;
    const length = this.#buffer.readUInt32BE(this.#start + 1);
    const flag = this.#buffer[this.#start];
    if (flag !== 0 && (flag !== 1 || this.#encoding !== 'gzip')) throw wrongCompression(flag, this.#encoding);
    this.#checkLength(length);
    if (flag === 1 && length > maxCompressedBytes) {
      const details = `A compressed message can have at most ${maxCompressedBytes} bytes. Send less at once.`;
      throw { code: grpcStatus.RESOURCE_EXHAUSTED, details };
    }
    const start = this.#start + prefixBytes;
    if (this.#end < start + length) return null;
    const message = this.#buffer.subarray(start, start + length);
    this.#start = start + length;
    if (this.waitingBytes === 0) this.#buffer = empty;
    // Only unread bytes are counted, so a few of them must not keep the large buffer of an earlier message alive.
    else if (this.#isCopy && this.#buffer.length > Math.max(smallestBytes, 4 * this.waitingBytes)) this.#move(0);
    return flag === 0 ? message : this.#decompressed(message);
  }

  /**
   * Decompresses a message. The last four bytes of gzip state the uncompressed length (RFC 1952, 2.3.1), so the length
   * is checked before any work is done.
   */
  #decompressed(message: Buffer): Buffer {
    const length = message.length < 4 ? 0 : message.readUInt32LE(message.length - 4);
    this.#checkLength(length);
    if (length > maxCompression * message.length) {
      const details = `The message is compressed by a factor of more than ${maxCompression}. Send it uncompressed.`;
      throw { code: grpcStatus.RESOURCE_EXHAUSTED, details };
    }
    try {
      return gunzipSync(message, { maxOutputLength: length + 1, chunkSize: length + smallestBytes });
    } catch {
      throw { code: grpcStatus.INTERNAL, details: 'The message is not valid gzip.' };
    }
  }

  /** Copies the unread bytes, so that a few bytes do not keep the socket's whole packet in memory. */
  keep(): void {
    if (this.waitingBytes > 0 && !this.#isCopy) this.#move(0);
  }

  /** Moves the unread bytes to a new buffer that has room for `moreBytes`. */
  #move(moreBytes: number): void {
    const waiting = this.#buffer.subarray(this.#start, this.#end);
    // The buffer is not taken from Node's shared pool, because a small slice would keep the whole pool block in memory.
    this.#buffer = Buffer.allocUnsafeSlow(Math.max(smallestBytes, waiting.length + moreBytes, waiting.length * 2));
    waiting.copy(this.#buffer);
    this.#start = 0;
    this.#end = waiting.length;
    this.#isCopy = true;
  }
}

/** Returns the status for a wrongly compressed message, with the codes from gRPC's document on compression. */
function wrongCompression(flag: number | undefined, encoding: string) {
  return flag === 1 && encoding !== 'identity'
    ? { code: grpcStatus.UNIMPLEMENTED, details: 'This compression is not supported. Use gzip, or none.' }
    : { code: grpcStatus.INTERNAL, details: 'The compressed flag of the message does not match grpc-encoding.' };
}

/**
 * Adds gRPC's length prefix to a message.
 * @param length the length of the whole message, if `message` is only its beginning
 */
export function withPrefix(message: Uint8Array, length = message.length): Buffer {
  const bytes = Buffer.allocUnsafe(prefixBytes + message.length);
  bytes[0] = 0;
  bytes.writeUInt32BE(length, 1);
  bytes.set(message, prefixBytes);
  return bytes;
}
