import type { Server, ServiceDefinition } from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { protoPath as healthFile } from 'grpc-health-check';
import protobuf from 'protobufjs';
import { schema } from '../../wire/schema.ts';
import { operations } from '../operations.ts';
import type { Exchange, Translations } from './calls.ts';
import { describeFiles } from './file-descriptors.ts';

/** The library's handler. It responds to each `data` event at once. */
type Respond = (stream: {
  on(event: string, listener: (request: unknown) => void): void;
  write(response: object): void;
}) => void;

/** `grpc.reflection`, versions v1 and v1alpha. */
export function reflectionServices(): [ServiceDefinition, Translations][] {
  const health = new protobuf.Root().loadSync(healthFile, { keepCase: true });
  health.resolveAll();
  const fileDescriptorProtos = describeFiles([schema, health]);
  // A whole package would have the files once for each of its types, and the service would decode them all.
  const files = { fileDescriptorProtos } as MessageTypeDefinition<object, object>;
  const services: [ServiceDefinition, Translations][] = [];
  new ReflectionService({ files }).addToServer({
    addService(definition, { ServerReflectionInfo: respond }) {
      const serve = (exchange: Exchange) => respondOneByOne(exchange, respond as unknown as Respond);
      services.push([definition, { ServerReflectionInfo: { operation: operations.describe, serve } }]);
    },
  } as Server);
  return services;
}

/** Reads the next request when the client has taken the response to the previous one. */
async function respondOneByOne(exchange: Exchange, respond: Respond): Promise<void> {
  for (;;) {
    const [message] = await exchange.stream.next((bytes) => bytes);
    if (!message) return;
    let response = {};
    respond({
      on: (event, listener) => event === 'data' && listener(exchange.decode(message)),
      write(written) {
        response = written;
      },
    });
    await exchange.sendCounted(response);
  }
}
