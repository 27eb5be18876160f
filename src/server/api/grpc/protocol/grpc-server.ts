import type { Socket } from 'node:net';
import { status as grpcStatus } from '@grpc/grpc-js';
import type { ConnectionOptions } from '../../../http2/connection.ts';
import type { FieldLine } from '../../../http2/hpack/tables.ts';
import type { RequestHead } from '../../../http2/request-head.ts';
import type { Stream, StreamListener } from '../../../http2/stream.ts';
import { clientOf } from '../../admission/client-address.ts';
import type { HeldMemory } from '../../admission/held-memory.ts';
import { receiveWhenFree } from '../../admission/socket-queues.ts';
import { ClientConnection } from './client-connection.ts';
import { SentAway } from './sent-away.ts';
import { type CallClient, type Method, ServerCall } from './server-call.ts';
import { type CallStatus, fieldValue, repeatedFields, responseHead, trailersOf } from './status.ts';

const connectionOptions: ConnectionOptions = {
  // A client that has this many open calls on a connection must wait before it starts another.
  maxConcurrentStreams: 4_096,
  // The headers stay in memory as long as the call. Other gRPC servers have the same limit.
  maxHeadBytes: 16 * 1024,
  streamWindowBytes: 64 * 1024,
  connectionWindowBytes: 1024 * 1024,
  repeatedFields,
  nowMs: () => performance.now(),
};

const maxPathCharacters = 100;

const aliveCheckMs = 10_000;
const quietChecks = 3;

/** Pairs of an HTTP/2 path and the method that it names. */
export type Methods = Iterable<readonly [string, Method]>;

const unsupportedMediaType: readonly FieldLine[] = [{ name: ':status', value: '415' }];
const methodNotAllowed: readonly FieldLine[] = [
  { name: ':status', value: '405' },
  { name: 'allow', value: 'POST' },
];

/**
 * This excludes `application/grpc-web`. Such a client could not read the status, although its write would be executed.
 */
const grpcContentType = /^application\/grpc(?:$|[+;])/;

/** This listener ignores all further events of a request that was already refused. */
const refused: StreamListener = { onData() {}, onEnd() {}, onDrain() {}, onClose() {} };

/** Serves gRPC (doc/PROTOCOL-HTTP2.md of grpc/grpc). */
export class GrpcServer {
  readonly #memory: HeldMemory;
  readonly #methods: Map<string, Method>;
  readonly #onDemand = new Map<string, () => Methods>();
  readonly #advice = new Map<string, string>();
  readonly #connections = new Set<ClientConnection>();
  readonly #sentAway = new SentAway();
  readonly #aliveTimer = setInterval(() => this.#checkAlive(), aliveCheckMs).unref();
  #onceClosed: (() => void) | null = null;

  /** @param memory counts the memory of incomplete requests and unread responses */
  constructor(memory: HeldMemory, methods: Methods) {
    this.#memory = memory;
    this.#methods = new Map(methods);
  }

  /**
   * Adds a package whose methods are slow to create.
   * @param make creates the methods when the first call to the package arrives
   */
  addOnDemand(packageName: string, make: () => Methods): void {
    this.#onDemand.set(packageName, make);
  }

  /** Adds a sentence to the error for all unknown methods of a package, and of the packages below it. */
  addAdvice(packageName: string, advice: string): void {
    this.#advice.set(packageName, advice);
  }

  /** Finds a method, and creates it first if its package is loaded on demand. Returns an error status if that fails. */
  #methodAt(path: string): Method | CallStatus {
    for (const [packageName, make] of this.#onDemand) {
      if (!path.startsWith(`/${packageName}.`)) continue;
      try {
        for (const [each, method] of make()) this.#methods.set(each, method);
      } catch {
        // `make` may read files, which fails for example while the process is at its limit of open files.
        return { code: grpcStatus.UNAVAILABLE, details: `The server cannot load ${packageName}. Retry later.` };
      }
      this.#onDemand.delete(packageName);
    }
    // The path is shortened: with HPACK, a few bytes can refer to a long path, and repeating it in each response would
    // fill the memory.
    const details = `The server does not implement the method ${path.slice(0, maxPathCharacters)}`;
    const advice = [...this.#advice].find(([packageName]) => path.startsWith(`/${packageName}.`))?.[1];
    return this.#methods.get(path) ?? { code: grpcStatus.UNIMPLEMENTED, details, advice };
  }

  accept(socket: Socket): void {
    if (this.#sentAway.refuses(clientOf(socket.remoteAddress))) {
      socket.destroy();
      return;
    }
    const handle = this.#handle.bind(this);
    const connection = new ClientConnection(socket, connectionOptions, this.#memory, handle, this.#sentAway);
    this.#connections.add(connection);
    socket.on('close', () => {
      this.#connections.delete(connection);
      if (this.#connections.size === 0) this.#onceClosed?.();
    });
  }

  #handle(client: CallClient, stream: Stream, head: RequestHead): StreamListener {
    const isGrpc = grpcContentType.test(fieldValue(head.fields, 'content-type') ?? '');
    if (!isGrpc || head.method !== 'POST') {
      stream.respond(isGrpc ? methodNotAllowed : unsupportedMediaType, true);
      return refused;
    }
    const method = this.#methods.get(head.path) ?? this.#methodAt(head.path);
    if ('code' in method) {
      stream.respond([...responseHead, ...trailersOf(method)], true);
      return refused;
    }
    const call = new ServerCall(client, stream, head, method);
    call.begin();
    return call;
  }

  #checkAlive(): void {
    this.#sentAway.forgetOld();
    // The checks are spread over several iterations, because thousands of idle connections can need a PING or be closed at
    // once.
    for (const connection of this.#connections)
      receiveWhenFree(connection.socket, () => connection.checkAlive(quietChecks));
  }

  /** Stops accepting calls, waits up to `graceMs` for the open calls, and then destroys the remaining connections. */
  async close(graceMs: number): Promise<void> {
    clearInterval(this.#aliveTimer);
    if (this.#connections.size === 0) return;
    const closed = new Promise<void>((resolve) => {
      this.#onceClosed = resolve;
    });
    for (const connection of this.#connections) connection.shutDown();
    const timer = setTimeout(() => {
      for (const { socket } of this.#connections) socket.destroy();
    }, graceMs);
    await closed;
    clearTimeout(timer);
  }
}
