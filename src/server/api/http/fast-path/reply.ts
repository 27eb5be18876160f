import { STATUS_CODES } from 'node:http';
import type { Socket } from 'node:net';
import { Readable } from 'node:stream';
import type { RestReply } from '../route.ts';

const invalidCharacter = /[^ -~]/;

/** Collects a response, and writes it with the headers that Fastify and Node would add. */
export class FastReply implements RestReply {
  statusCode = 200;
  body: string | Buffer | Readable = '';
  readonly #headers = new Map<string, string | number>();

  status(status: number): this {
    this.statusCode = status;
    return this;
  }

  header(name: string, value: string | number): this {
    if (typeof value === 'string' && invalidCharacter.test(value))
      throw new Error(`Invalid character in the header ${name}.`);
    this.#headers.set(name, value);
    return this;
  }

  getHeader(name: string): unknown {
    return this.#headers.get(name);
  }

  removeHeader(name: string): this {
    this.#headers.delete(name);
    return this;
  }

  type(contentType: string): this {
    return this.header('content-type', contentType);
  }

  send(body: unknown = ''): this {
    const isEncoded = typeof body === 'string' || Buffer.isBuffer(body) || body instanceof Readable;
    this.body = isEncoded ? body : JSON.stringify(body);
    return isEncoded ? this : this.type('application/json; charset=utf-8');
  }

  /** @param keepAliveMs `null` if this is the last response of the connection */
  write(socket: Socket, body: string | Buffer, keepAliveMs: number | null): void {
    const { statusCode } = this;
    let head = `HTTP/1.1 ${statusCode} ${STATUS_CODES[statusCode]}\r\n`;
    for (const [name, value] of this.#headers) head += `${name}: ${value}\r\n`;
    if (statusCode !== 204 && statusCode !== 304) head += `content-length: ${Buffer.byteLength(body)}\r\n`;
    const connection = keepAliveMs === null ? 'close' : `keep-alive\r\nKeep-Alive: timeout=${keepAliveMs / 1_000}`;
    head += `Date: ${date()}\r\nConnection: ${connection}\r\n\r\n`;
    if (typeof body === 'string') {
      socket.write(head + body);
      return;
    }
    socket.cork();
    socket.write(head, 'latin1');
    socket.write(body);
    socket.uncork();
  }
}

let shown = { second: 0, text: '' };

function date(): string {
  const second = Math.floor(Date.now() / 1_000);
  if (second !== shown.second) shown = { second, text: new Date(second * 1_000).toUTCString() };
  return shown.text;
}
