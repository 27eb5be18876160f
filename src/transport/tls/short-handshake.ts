import type { Socket } from 'node:net';
import { Duplex } from 'node:stream';
import type { TLSSocket } from 'node:tls';

/** Every encrypted record is longer (RFC 8446, section 5.2). */
const sliceBytes = 16;

/**
 * A connection for TLS that ends if the other side sends a long handshake. Without the secret it could send a chain of 100
 * certificates: OpenSSL verifies all of them, which blocks the event loop for half a second.
 */
export class ShortHandshake extends Duplex {
  readonly #socket: Socket;
  #bytesLeft: number;
  #reader: TLSSocket | null = null;

  /** @param exceeded called when the other side sends more than `mostBytes` before `complete()` */
  constructor(socket: Socket, mostBytes: number, exceeded: () => void) {
    super({ allowHalfOpen: false });
    this.#socket = socket;
    this.#bytesLeft = mostBytes;
    socket.on('data', (bytes) => {
      this.#bytesLeft -= bytes.length;
      if (this.#bytesLeft < 0) exceeded();
      else if (!this.#pushToReader(bytes)) socket.pause();
    });
    socket.on('end', () => this.push(null));
    socket.on('close', () => this.destroy());
  }

  /** @param reader gets nothing after it was destroyed */
  readBy(reader: TLSSocket): void {
    this.#reader = reader;
  }

  /**
   * Node destroys the reader when it rejects a certificate. More data would then cause an error that nobody can catch, and end the
   * process. So data in the same chunk must come after the end of the handshake.
   */
  #pushToReader(bytes: Buffer): boolean {
    let rest = bytes;
    while (rest.length > sliceBytes && this.#bytesLeft !== Number.POSITIVE_INFINITY && !this.#reader?.destroyed) {
      this.push(rest.subarray(0, sliceBytes));
      rest = rest.subarray(sliceBytes);
    }
    return this.#reader?.destroyed || this.push(rest);
  }

  /** The other side has proved that it knows the secret. */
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

  /** It has no errors of its own: nobody listens for them, and the socket reports them. */
  override _destroy(_error: Error | null, done: () => void): void {
    this.#socket.destroy();
    done();
  }
}
