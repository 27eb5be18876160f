import { connect, type Socket } from 'node:net';
import type { RestRequest } from './load.ts';
import { fillText } from './template.ts';

/** Returns a function that gives the bytes of the HTTP request with a certain number. */
export function packetsOf({ method, path, body }: RestRequest): (number: number) => Buffer {
  const type = body === null ? '' : 'content-type: application/json\r\n';
  const headers = `host: 127.0.0.1\r\n${type}content-length: ${Buffer.byteLength(body ?? '')}\r\n`;
  const text = `${method} ${path} HTTP/1.1\r\n${headers}\r\n${body ?? ''}`;
  return (number) => Buffer.from(fillText(text, number));
}

/**
 * One HTTP/1.1 connection of a paced load, without TLS. Like real clients, it sends a request only when the previous
 * request has its response. It reads no chunked responses.
 */
export class RestConnection {
  readonly #socket: Socket;
  readonly #onAnswer: (connection: RestConnection, id: number, bodyBytes: number) => void;
  /** The requests without a response. Only the first of them has been sent. */
  readonly #requests: Buffer[] = [];
  #answered = 0;
  #received = '';

  /** @param onAnswer gets -1 bytes if the status is not a success */
  constructor(
    target: string,
    onAnswer: (connection: RestConnection, id: number, bodyBytes: number) => void,
    onFailure: (error: Error) => void,
    localAddress?: string,
  ) {
    const [host = '', port = ''] = target.split(':');
    this.#onAnswer = onAnswer;
    this.#socket = connect({ host, port: Number(port), noDelay: true, ...(localAddress && { localAddress }) });
    this.#socket.on('data', (chunk: Buffer) => this.#read(chunk));
    this.#socket.on('error', onFailure);
    this.#socket.on('close', () => onFailure(new Error(`${target} closed the connection.`)));
  }

  /** The number of requests that wait for the connection to become free. */
  get unsent(): number {
    return Math.max(0, this.#requests.length - 1);
  }

  /** Sends or queues a request, and returns its id. */
  open(request: Buffer): number {
    if (this.#requests.push(request) === 1) this.#socket.write(request);
    return this.#answered + this.#requests.length;
  }

  close(): void {
    this.#socket.removeAllListeners();
    this.#socket.on('error', () => {});
    this.#socket.destroy();
  }

  #read(chunk: Buffer): void {
    this.#received += chunk.toString('latin1');
    const headBytes = this.#received.indexOf('\r\n\r\n') + 4;
    if (headBytes < 4) return;
    const bodyBytes = Number(/^content-length: (\d+)/im.exec(this.#received)?.[1] ?? 0);
    if (this.#received.length < headBytes + bodyBytes) return;
    const isSuccess = this.#received.startsWith('HTTP/1.1 2');
    this.#received = '';
    this.#requests.shift();
    if (this.#requests[0]) this.#socket.write(this.#requests[0]);
    this.#onAnswer(this, ++this.#answered, isSuccess ? bodyBytes : -1);
  }
}
