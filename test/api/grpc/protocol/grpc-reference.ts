import { EventEmitter, once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import {
  status as grpcStatus,
  Metadata,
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
import { HeldMemory } from '../../../../src/api/admission/held-memory.ts';
import { GrpcServer, type Implementation } from '../../../../src/api/grpc/protocol/grpc-server.ts';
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
      call.sendMetadata(metadataOf({ path: call.getPath(), seen: String(call.metadata.get('given')) }));
      const trailer = new Metadata();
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

async function startOwn() {
  const accept = { begin() {}, checkLength() {}, hold() {}, end() {} };
  const grpc = new GrpcServer(() => () => accept, new HeldMemory(Number.POSITIVE_INFINITY));
  grpc.addService(service, implementation as Implementation);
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
