import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';

/**
 * The size of the slices in which handshake data is passed on. Every encrypted record is longer (RFC 8446, section
 * 5.2).
 */
const sliceBytes = 16;

/**
 * Wraps the socket under a TLS connection, and limits the size of the handshake. Otherwise an attacker without the
 * secret could send a chain of 100 certificates: OpenSSL verifies all of them, which blocks the event loop for half a
 * second.
 */
export class ShortHandshake extends Duplex {
  readonly #socket: Socket;
  #bytesLeft: number;
  #reader: TLSSocket | null = null;

  /** @param exceeded called when the other side sends more than `maxBytes` before `complete()` */
  constructor(socket: Socket, maxBytes: number, exceeded: () => void) {
    super({ allowHalfOpen: false });
    this.#socket = socket;
    this.#bytesLeft = maxBytes;
    socket.on('data', (bytes: Buffer) => {
      this.#bytesLeft -= bytes.length;
      if (this.#bytesLeft < 0) exceeded();
      else if (!this.#pushToReader(bytes)) socket.pause();
    });
    socket.on('end', () => this.push(null));
    socket.on('close', () => this.destroy());
  }

  /** @param reader the TLS socket that reads this stream. It receives no more data once it is destroyed. */
  readBy(reader: TLSSocket): void {
    this.#reader = reader;
  }

  /**
   * Passes on handshake data in small slices, and stops if the TLS socket is destroyed. Node destroys that socket when
   * it refuses a certificate, and further data from the same chunk would then crash the process with an uncatchable
   * error.
   */
  #pushToReader(bytes: Buffer): boolean {
    let rest = bytes;
    while (rest.length > sliceBytes && this.#bytesLeft !== Number.POSITIVE_INFINITY && !this.#reader?.destroyed) {
      this.push(rest.subarray(0, sliceBytes));
      rest = rest.subarray(sliceBytes);
    }
    return this.#reader?.destroyed || this.push(rest);
  }

  /** Lifts the size limit, after the other side has proved that it knows the secret. */
  complete(): void {
    this.#bytesLeft = Number.POSITIVE_INFINITY;
  }

  override _read(): void {
    this.#socket.resume();
  }

  override _write(bytes: Buffer, _encoding: BufferEncoding, done: () => void): void {
    if (this.#socket.write(bytes)) done();
    else this.#socket.once('drain', done);
  }

  override _final(done: () => void): void {
    this.#socket.end(() => done());
  }

  /** The error is dropped, because this stream has no error listener. The underlying socket reports its own errors. */
  override _destroy(_error: Error | null, done: () => void): void {
    this.#socket.destroy();
    done();
  }
}
