import { type ConnectionOptions, ServerConnection } from '../../../src/server/http2/connection.ts';
import { frameType } from '../../../src/server/http2/frames.ts';
import type { FieldLine } from '../../../src/server/http2/hpack/tables.ts';
import type { RequestHead } from '../../../src/server/http2/request-head.ts';
import type { Stream, StreamListener } from '../../../src/server/http2/stream.ts';
import { framesOf, opening, type SentFrame } from './frames.ts';

export const responseHead: readonly FieldLine[] = [{ name: ':status', value: '200' }];

export const testOptions: ConnectionOptions = {
  maxConcurrentStreams: 100,
  maxHeadBytes: 64 * 1024,
  streamWindowBytes: 64 * 1024,
  connectionWindowBytes: 1024 * 1024,
  repeatedFields: new Set(responseHead),
  nowMs: () => 0,
};

/** A request, and what its listener was told. */
export class Received implements StreamListener {
  readonly stream: Stream;
  readonly head: RequestHead;
  readonly events: string[] = [];
  bytes = 0;

  constructor(stream: Stream, head: RequestHead) {
    this.stream = stream;
    this.head = head;
  }

  onData(bytes: Buffer): void {
    this.bytes += bytes.length;
    this.events.push('data');
  }

  onEnd(): void {
    this.events.push('end');
  }

  onDrain(): void {
    this.events.push('drain');
  }

  onClose(): void {
    this.events.push('close');
  }
}

/** A client without a socket: writes any bytes to a connection, and reads the frames that come back. */
export class Peer {
  readonly connection: ServerConnection;
  readonly requests: Received[] = [];

  constructor(options: Partial<ConnectionOptions> = {}) {
    this.connection = new ServerConnection(
      { ...testOptions, ...options },
      {
        onRequest: (stream, head) => {
          const received = new Received(stream, head);
          this.requests.push(received);
          return received;
        },
        onOutput() {},
      },
    );
  }

  /** After the preface and its response. */
  static open(options: Partial<ConnectionOptions> = {}): Peer {
    const peer = new Peer(options);
    peer.send(opening);
    return peer;
  }

  /** @returns the frames that were sent in response */
  send(...bytes: readonly Buffer[]): SentFrame[] {
    this.connection.receive(Buffer.concat(bytes));
    return this.read();
  }

  /** The frames that wait to be sent. */
  read(): SentFrame[] {
    const frames: SentFrame[] = [];
    for (let bytes = this.connection.takeOutput(); bytes; bytes = this.connection.takeOutput()) {
      frames.push(...framesOf(bytes));
    }
    return frames;
  }

  get last(): Received {
    const last = this.requests.at(-1);
    if (!last) throw new Error('There was no request.');
    return last;
  }
}

/** The error codes in these frames: of the connection, and of streams. */
export function errorsIn(frames: readonly SentFrame[]): { connection?: number; stream?: number } {
  const goAway = frames.find(({ type }) => type === frameType.goAway);
  const reset = frames.find(({ type }) => type === frameType.rstStream);
  return {
    ...(goAway ? { connection: goAway.payload.readUInt32BE(4) } : {}),
    ...(reset ? { stream: reset.payload.readUInt32BE() } : {}),
  };
}
