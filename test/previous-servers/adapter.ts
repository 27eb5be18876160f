import type { ServerHttp2Stream } from 'node:http2';
import type { Socket } from 'node:net';
import {
  Metadata,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  ServerInterceptingCall,
  type ServerInterceptor,
  type ServiceDefinition,
  type sendUnaryData,
  type UntypedHandleCall,
} from '@grpc/grpc-js';
import { clientOf } from '../../src/api/admission/client-address.ts';
import type { Implementation, ObserverFactory } from '../../src/api/grpc/protocol/grpc-server.ts';
import type { ServerCall } from '../../src/api/grpc/protocol/server-call.ts';
import type { CallStatus } from '../../src/api/grpc/protocol/status.ts';

type Call = ServerDuplexStream<unknown, unknown> & { readonly request?: object };
type Handler = (call: Call, respond: sendUnaryData<unknown>) => void;

/** Replaces the fast path of REST: Fastify gets every request. */
export function addFastPath(): void {}

/**
 * Replaces our gRPC server with that of `grpc-js`. It uses no code of `src/http2/` or `src/api/grpc/protocol/`, and only adds
 * the fields and methods that our handlers expect of a call.
 */
export class GrpcServer {
  readonly #observe: ObserverFactory;
  readonly #server = new Server({
    interceptors: [(method, call) => this.#intercept(method, call)],
    'grpc.max_receive_message_length': -1,
    'grpc.max_concurrent_streams': 4_096,
    'grpc.enable_channelz': 0,
  });
  readonly #injector = this.#server.createConnectionInjector(ServerCredentials.createInsecure());
  readonly #sockets = new Map<string, Socket>();
  /** Metadata is the only object that both an interceptor and a handler get. */
  readonly #arrivals = new WeakMap<Metadata, object>();
  readonly #requestBytes = new WeakMap<object, number>();

  constructor(observe: ObserverFactory) {
    this.#observe = observe;
  }

  addService(service: ServiceDefinition, implementation: Implementation): void {
    for (const [name, method] of Object.entries(service)) {
      const handler = (implementation[name] ?? implementation[method.originalName ?? '']) as Handler | undefined;
      if (!handler) continue;
      let responseBytes = 0;
      const requestDeserialize = (bytes: Buffer) => {
        const request = method.requestDeserialize(bytes);
        this.#requestBytes.set(request, bytes.length);
        return request;
      };
      const responseSerialize = (response: unknown) => {
        const bytes = method.responseSerialize(response);
        responseBytes = bytes.length;
        return bytes;
      };
      const handle: Handler = (call, respond) => {
        const requestBytes = this.#requestBytes.get(call.request ?? {}) ?? 0;
        const methods = method.requestStream ? streamMethods(call) : unaryMethods(call, respond);
        Object.assign(call, this.#arrivals.get(call.metadata), methods, { requestBytes });
        // Handlers read it right after they have sent a message.
        Object.defineProperty(call, 'responseBytes', { get: () => responseBytes });
        handler(call, respond);
      };
      this.#server.addService(
        { [name]: { ...method, requestDeserialize, responseSerialize } },
        { [name]: handle as UntypedHandleCall },
      );
    }
  }

  addOnDemand(_packageName: string, add: () => void): void {
    add();
  }

  accept(socket: Socket): void {
    this.#sockets.set(`${socket.remoteAddress}:${socket.remotePort}`, socket);
    this.#injector.injectConnection(socket);
  }

  /** Lets the observer check the token and the limits. */
  #intercept(...[method, call]: Parameters<ServerInterceptor>): ServerInterceptingCall {
    // `grpc-js` has no public way to see a message before it is complete.
    const { stream, metadata } = call as unknown as { stream: ServerHttp2Stream; metadata: Metadata };
    const socket = this.#sockets.get(call.getPeer());
    const fields = Object.entries(metadata.getMap()).map(([name, value]) => ({ name, value: String(value) }));
    const arrival = {
      arrivedMs: performance.now(),
      client: { socket, name: clientOf(socket?.remoteAddress) },
      head: { method: 'POST', scheme: 'http', path: method.path, authority: call.getHost(), fields },
      header: (name: string) => metadata.get(name)[0],
    };
    this.#arrivals.set(metadata, arrival);
    const observer = this.#observe(method.path, method.requestStream)(arrival as unknown as ServerCall);
    const orStatus = (work: () => void) => {
      try {
        work();
      } catch (status) {
        call.sendStatus(status as CallStatus);
      }
    };
    let heldBytes = 0;
    const receive = (bytes: Buffer) => {
      if (heldBytes === 0 && bytes.length >= 5) orStatus(() => observer.checkLength(bytes.readUInt32BE(1)));
      heldBytes += bytes.length;
      observer.hold(heldBytes);
    };
    const release = <T>(value: T, next: (value: T) => void) => {
      heldBytes = 0;
      observer.hold(0);
      next(value);
    };
    return new ServerInterceptingCall(call, {
      start: (next) =>
        next({
          onReceiveMetadata: (_, next) =>
            orStatus(() => {
              observer.begin();
              stream.prependListener('data', receive);
              next(metadata);
            }),
          onReceiveMessage: (message, next) => (method.requestStream ? release(message, next) : next(message)),
          onReceiveHalfClose: (next) => release(undefined, next),
          onCancel() {
            stream.off('data', receive);
            observer.end();
          },
        }),
    });
  }

  async close(graceMs: number): Promise<void> {
    const timer = setTimeout(() => this.#server.forceShutdown(), graceMs);
    await new Promise((resolve) => this.#server.tryShutdown(resolve));
    clearTimeout(timer);
  }
}

function unaryMethods(call: Call, respond: sendUnaryData<unknown>) {
  let response: unknown;
  return {
    takeRequest: () => call.request,
    sendMessage(message: unknown) {
      response = message;
      return true;
    },
    sendStatus({ fields = [] }: CallStatus) {
      const trailer = new Metadata();
      for (const { name, value } of fields) trailer.add(name, value);
      respond(null, response, trailer);
    },
  };
}

function streamMethods(call: Call) {
  const requests = call.iterator({ destroyOnReturn: false });
  return {
    next: () =>
      requests.next().then(
        ({ value }) => (value ? [value] : []),
        () => [],
      ),
    send: (message: unknown) =>
      new Promise<void>((resolve) => {
        call.once('cancelled', resolve).write(message, () => {
          call.off('cancelled', resolve);
          resolve();
        });
      }),
  };
}
