import { EventEmitter, once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import {
  status as grpcStatus,
  type MethodDefinition,
  Server,
  ServerCredentials,
  type ServerDuplexStream,
  type ServerReadableStream,
  type ServerUnaryCall,
  type ServerWritableStream,
  type sendUnaryData,
  type UntypedServiceImplementation,
} from '@grpc/grpc-js';
import { HeldMemory } from '../../../../../src/server/api/admission/held-memory.ts';
import { GrpcServer } from '../../../../../src/server/api/grpc/protocol/grpc-server.ts';
import type { Method, ServerCall } from '../../../../../src/server/api/grpc/protocol/server-call.ts';
import { fieldsOf } from '../../../../../src/server/api/grpc/protocol/status.ts';
import { metadataOf } from '../grpc-calls.ts';

export type Message = { readonly text: string };

const method = (name: string, requestStream: boolean, responseStream: boolean): MethodDefinition<Message, Message> => {
  const serialize = ({ text }: Message) => Buffer.from(text);
  const deserialize = (bytes: Buffer) => ({ text: String(bytes) });
  return {
    path: `/test.Service/${name}`,
    requestStream,
    responseStream,
    requestSerialize: serialize,
    requestDeserialize: deserialize,
    responseSerialize: serialize,
    responseDeserialize: deserialize,
  };
};

/** One method of each call type. */
export const service = {
  unary: method('Unary', false, false),
  join: method('Join', true, false),
  split: method('Split', false, true),
  echo: method('Echo', true, true),
};

export const failure = {
  code: grpcStatus.ABORTED,
  details: '100 % "naïve" 😀\n',
  metadata: metadataOf({ why: 'because' }),
};
/** Emits `begun` and `cancelled` for a call with the text `wait`, which gets no response. */
export const waitingCall = new EventEmitter();

const implementation = {
  unary(call: ServerUnaryCall<Message, Message>, respond: sendUnaryData<Message>) {
    const { text } = call.request;
    if (text === 'fail') respond(failure);
    else if (text === 'throw') throw new Error('secret');
    else if (text === 'wait') {
      call.once('cancelled', () => waitingCall.emit('cancelled'));
      waitingCall.emit('begun');
    } else {
      const trailer = metadataOf({ path: call.getPath(), seen: String(call.metadata.get('given')) });
      for (const value of call.metadata.get('given-bin')) trailer.add('returned-bin', value);
      respond(null, { text }, trailer);
    }
  },
  join(call: ServerReadableStream<Message, Message>, respond: sendUnaryData<Message>) {
    let text = '';
    call.on('data', (message: Message) => {
      text += message.text;
    });
    call.on('end', () => respond(null, { text }));
  },
  split(call: ServerWritableStream<Message, Message>) {
    for (const text of call.request.text) call.write({ text });
    if (call.request.text === '') call.emit('error', failure);
    else call.end(metadataOf({ count: '1' }));
  },
  echo(call: ServerDuplexStream<Message, Message>) {
    call.on('data', (message) => {
      if (!call.write(message)) {
        call.pause();
        call.once('drain', () => call.resume());
      }
    });
    call.on('end', () => call.end());
  },
};

async function startReference() {
  const server = new Server();
  server.addService(service, implementation as unknown as UntypedServiceImplementation);
  const port = await new Promise<number>((resolve, reject) =>
    server.bindAsync('127.0.0.1:0', ServerCredentials.createInsecure(), (error, port) =>
      error ? reject(error) : resolve(port),
    ),
  );
  return { port, close: async () => server.forceShutdown() };
}

/** A method of Manifest's server that admits every call. */
export function served(
  {
    path,
    requestStream,
    responseStream,
  }: Pick<MethodDefinition<never, never>, 'path' | 'requestStream' | 'responseStream'>,
  serve: (call: ServerCall) => unknown,
  close = (_call: ServerCall) => {},
): [string, Method] {
  const open = (call: ServerCall) => ({
    admit() {},
    checkLength() {},
    serve: () => serve(call),
    close: () => close(call),
  });
  return [path, { requestStream, responseStream, open }];
}

export async function eachMessage(call: ServerCall, take: (text: string) => unknown): Promise<void> {
  for (let [text] = await call.next(String); text !== undefined; [text] = await call.next(String)) await take(text);
}

const ok = (fields: ServerCall['head']['fields'] = []) => ({ code: grpcStatus.OK, fields });
const failed = { ...failure, fields: fieldsOf(failure.metadata) };
const waiting = new WeakSet<ServerCall>();

const ownMethods = [
  served(
    service.unary,
    (call) => {
      const request = call.takeRequest();
      const text = String(request);
      if (text === 'fail') throw failed;
      if (text === 'throw') throw new Error('secret');
      if (text === 'wait') {
        waiting.add(call);
        return waitingCall.emit('begun');
      }
      call.send(request);
      const returned = call.head.fields.filter(({ name }) => name === 'given-bin');
      return call.sendStatus(
        ok([
          { name: 'path', value: call.head.path },
          { name: 'seen', value: call.header('given') ?? '' },
          ...returned.map(({ value }) => ({ name: 'returned-bin', value })),
        ]),
      );
    },
    (call) => void (waiting.has(call) && waitingCall.emit('cancelled')),
  ),
  served(service.join, async (call) => {
    const texts: string[] = [];
    await eachMessage(call, (text) => texts.push(text));
    call.send(Buffer.from(texts.join('')));
    call.sendStatus(ok());
  }),
  served(service.split, async (call) => {
    const text = String(call.takeRequest());
    for (const each of text) await call.send(Buffer.from(each));
    call.sendStatus(text === '' ? failed : ok([{ name: 'count', value: '1' }]));
  }),
  served(service.echo, async (call) => {
    await eachMessage(call, (text) => call.send(Buffer.from(text)));
    call.sendStatus(ok());
  }),
];

async function startOwn() {
  const grpc = new GrpcServer(new HeldMemory(Number.POSITIVE_INFINITY), ownMethods);
  const server = createServer((socket) => grpc.accept(socket));
  await once(server.listen(0, '127.0.0.1'), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    async close() {
      server.close();
      await grpc.close(0);
    },
  };
}

/** The same service on both servers. */
export const servers = [
  ['of grpc-js', startReference],
  ['of Manifest', startOwn],
] as const;
