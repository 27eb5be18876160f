import { ServerConnection } from '../../../src/server/http2/connection.ts';
import { frameFlag, frameType } from '../../../src/server/http2/frames.ts';
import type { Stream } from '../../../src/server/http2/stream.ts';
import { type RandomInteger, seededRandom } from '../../consensus/raft/harness/random.ts';
import { block, frame, numbers, opening, post, settings } from './frames.ts';
import { responseHead, testOptions } from './peer.ts';

/** Above the limits for output, and for a frame and a field block that are not complete. */
const maxOutputBytes = 512 * 1024;
const maxIncompleteBytes = 96 * 1024;

const framesPerConnection = 100;

/** Sends valid, invalid and damaged frames to connections. @throws Error when a connection breaks a rule */
export function fuzz(seed: number, frames: number): void {
  const random = seededRandom(seed);
  for (let sent = 0; sent < frames;) sent += new FuzzedConnection(random).run();
}

class FuzzedConnection {
  readonly #random: RandomInteger;
  readonly #open = new Set<Stream>();
  readonly #connection: ServerConnection;
  #nextStreamId = -1;

  constructor(random: RandomInteger) {
    this.#random = random;
    this.#connection = new ServerConnection(
      { ...testOptions, nowMs: () => 0 },
      {
        onRequest: (stream) => {
          this.#open.add(stream);
          if (random(4) === 0) this.#respond(stream);
          return {
            onData: (bytes) => {
              if (random(2) === 0) stream.consume(bytes.length);
            },
            onEnd: () => this.#respond(stream),
            onDrain: () => {
              if (random(4) === 0) this.#respond(stream);
            },
            onClose: () => this.#open.delete(stream),
          };
        },
        onOutput() {},
      },
    );
  }

  /** @returns the number of frames that were sent */
  run(): number {
    this.#receive(Buffer.concat([opening, this.#request(0)]));
    let sent = 1;
    for (; sent < framesPerConnection && !this.#connection.isOver; sent++) {
      this.#receive(this.#damaged(this.#frame()));
      if (this.#random(3) === 0) this.#connection.takeOutput();
      if (this.#random(1_000) === 0) this.#connection.shutDown();
      for (const stream of this.#open) if (this.#random(50) === 0) this.#respond(stream);
    }
    this.#connection.close();
    if (this.#open.size > 0) throw new Error('A stream outlives its connection.');
    return sent;
  }

  #receive(bytes: Buffer): void {
    const cut = this.#random(bytes.length + 1);
    this.#connection.receive(bytes.subarray(0, cut));
    if (cut < bytes.length) this.#connection.receive(bytes.subarray(cut));
    const { incompleteBytes } = this.#connection;
    if (incompleteBytes > maxIncompleteBytes) throw new Error(`${incompleteBytes} bytes are incomplete.`);
    if (this.#open.size > testOptions.maxConcurrentStreams) throw new Error(`${this.#open.size} streams are open.`);
    const output = this.#random(10) === 0 ? this.#connection.takeOutput() : null;
    if (output && output.length > maxOutputBytes) throw new Error(`${output.length} bytes wait to be sent.`);
  }

  #respond(stream: Stream): void {
    if (stream.isClosed || stream.isLocalEnded) return;
    const action = this.#random(10);
    if (action === 0) stream.reset(this.#random(14));
    else if (action < 4) stream.respond(responseHead, true);
    else {
      stream.respond(responseHead);
      stream.write(Buffer.alloc(this.#length(30_000)));
      if (action < 8) stream.end(action < 6 ? [{ name: 'a', value: String(action) }] : null);
    }
  }

  /** Mostly short: long ones take time. */
  #length(most: number): number {
    return this.#random(this.#random(10) === 0 ? most : 200);
  }

  /** Mostly valid ones: an error ends the connection. */
  #frame(): Buffer {
    const random = this.#random;
    if (random(40) === 0) return this.#invalidFrame();
    const end = random(2) * frameFlag.endStream;
    const streamId = 1 + 2 * random((this.#nextStreamId + 1) / 2);
    switch (random(10)) {
      case 0:
      case 1:
        return frame(frameType.data, end, streamId, Buffer.alloc(this.#length(16_384), 7));
      case 2:
        return frame(frameType.rstStream, 0, streamId, numbers(random(14)));
      case 3:
        return frame(frameType.settings, 0, 0, settings([1, random(10_000)], [4, random(100_000)]));
      case 4:
        return frame(frameType.windowUpdate, 0, random(3) === 0 ? 0 : streamId, numbers(random(100_000)));
      case 5:
        return frame(random(2) === 0 ? frameType.ping : 0xbb, 0, 0, Buffer.alloc(8));
      default:
        return this.#request(end);
    }
  }

  #request(end: number): Buffer {
    this.#nextStreamId += 2;
    const fields = block(...post, { name: 'a', value: 'x'.repeat(this.#random(200)) });
    // With incremental indexing.
    if (this.#random(2) === 0) fields[fields.lastIndexOf(0, 10)] = 0x40;
    const cut = this.#random(4) === 0 ? this.#random(fields.length) : fields.length;
    if (cut === fields.length) {
      return frame(frameType.headers, frameFlag.endHeaders | end, this.#nextStreamId, fields);
    }
    return Buffer.concat([
      frame(frameType.headers, end, this.#nextStreamId, fields.subarray(0, cut)),
      frame(frameType.continuation, frameFlag.endHeaders, this.#nextStreamId, fields.subarray(cut)),
    ]);
  }

  #invalidFrame(): Buffer {
    const random = this.#random;
    const streamId = random(3) === 0 ? random(2 ** 31) : random(this.#nextStreamId + 3);
    const type = random(3) === 0 ? frameType.headers : random(12);
    return frame(type, random(256), streamId, randomBytes(random, random(100)));
  }

  #damaged(bytes: Buffer): Buffer {
    if (this.#random(100) > 0) return bytes;
    const changed = Buffer.from(bytes);
    for (let change = 0; change <= this.#random(3); change++) changed[this.#random(bytes.length)] = this.#random(256);
    return this.#random(4) === 0 ? changed.subarray(0, this.#random(changed.length)) : changed;
  }
}

function randomBytes(random: RandomInteger, length: number): Buffer {
  return Buffer.from(Array.from({ length }, () => random(256)));
}
