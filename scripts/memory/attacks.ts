import http2 from 'node:http2';
import net from 'node:net';
import { setTimeout } from 'node:timers/promises';
import type { Request } from './requests.ts';

/** `trickled`: unread, and few, so that each response begins at another revision. */
export const ways = ['many', 'unread', 'trickled', 'half-sent', 'cancelled', 'pipelined'] as const;
export type Way = (typeof ways)[number];

const maxConnections = 3_000;
const callsPerConnection = 100;

/** With more long responses, the member closes the oldest. */
const trickledRequests = 7;

/** The attack opens no connection while this process has this many bytes left to send. */
const maxUnsentBytes = 64 * 1024 * 1024;

/** Opens connections with hostile requests for a while. They stay open until it is closed. */
export class Attack {
  readonly #port: number;
  readonly #way: Way;
  readonly #requests: readonly Request[];
  readonly #open = new Map<net.Socket, () => number>();
  readonly #addresses: number;
  #connections = 0;
  sent = 0;

  constructor(port: number, way: Way, requests: readonly Request[], addresses: number) {
    this.#addresses = addresses;
    this.#port = port;
    this.#way = way;
    this.#requests = requests;
  }

  async run(api: 'rest' | 'grpc', durationMs: number): Promise<void> {
    const signal = AbortSignal.timeout(durationMs);
    const isSlow = this.#way === 'trickled';
    while (!signal.aborted) {
      const unsentBytes = [...this.#open.values()].reduce((sum, unsent) => sum + unsent(), 0);
      if (unsentBytes < maxUnsentBytes && this.#open.size < maxConnections) {
        if (api === 'grpc') this.#sendCalls(isSlow ? 1 : callsPerConnection);
        else for (let i = 0; i < (isSlow ? 1 : 25); i++) this.#sendRequest();
      }
      await setTimeout(isSlow ? durationMs / trickledRequests : 10);
    }
  }

  close(): void {
    for (const socket of this.#open.keys()) socket.destroy();
  }

  #next(): Request {
    return this.#requests[this.sent++ % this.#requests.length] as Request;
  }

  #connect(unsentBytes: () => number): net.Socket {
    // Not the address of the clients that must not suffer.
    const localAddress = `127.0.0.${2 + (this.#connections++ % this.#addresses)}`;
    const socket = net.connect({ host: '127.0.0.1', localAddress, port: this.#port });
    this.#open.set(socket, unsentBytes);
    return socket.on('error', () => {}).on('close', () => this.#open.delete(socket));
  }

  #sendRequest(): void {
    const way = this.#way;
    const socket = this.#connect((): number => socket.writableLength);
    const { bytes } = this.#next();
    if (way === 'half-sent') socket.write(bytes.subarray(0, -1));
    else if (way === 'cancelled') socket.write(bytes, () => void setTimeout(50).then(() => socket.destroy()));
    else socket.write(bytes);
    if (way === 'pipelined') for (let i = 0; i < 20; i++) socket.write(this.#next().bytes);
    if (way === 'many') socket.on('data', () => socket.writableLength === 0 && socket.write(this.#next().bytes));
  }

  #sendCalls(count: number): void {
    const way = this.#way;
    let unsentBytes = 0;
    const socket = this.#connect(() => unsentBytes);
    const settings = way === 'many' ? {} : { initialWindowSize: 0 };
    const options = { createConnection: () => socket, settings, maxSessionMemory: 1_000 };
    const session = http2.connect('http://localhost', options).on('error', () => {});
    for (let i = 0; i < count && unsentBytes < maxUnsentBytes / 8; i++) {
      const { path, headers, bytes, isStream } = this.#next();
      const head = { ':method': 'POST', ':path': path, 'content-type': 'application/grpc', ...headers };
      const call = session.request(head).on('error', () => {});
      unsentBytes += bytes.length;
      // Every second call has its whole message, but no end.
      call.write(way === 'half-sent' && i % 2 === 0 ? bytes.subarray(0, -1) : bytes, () => {
        unsentBytes -= bytes.length;
        if (way === 'cancelled') void setTimeout(50).then(() => call.destroy());
      });
      if (way === 'pipelined' && isStream) for (let more = 0; more < 20; more++) call.write(bytes);
      if (way !== 'half-sent' && !isStream) call.end();
      if (way === 'many') call.resume();
    }
  }
}
