import type { Server, ServiceDefinition } from '@grpc/grpc-js';
import type { MessageTypeDefinition } from '@grpc/proto-loader';
import { ReflectionService } from '@grpc/reflection';
import { protoPath as healthFile } from 'grpc-health-check';
import protobuf from 'protobufjs';
import { schema } from '../../../shared/grpc-messages/schema.ts';
import { operations } from '../operations.ts';
import type { Exchange, Translations } from './calls.ts';
import { describeFiles } from './file-descriptors.ts';

/** The handler of the reflection library. It responds synchronously to each `data` event. */
type Respond = (stream: {
  on(event: string, listener: (request: unknown) => void): void;
  write(response: object): void;
}) => void;

/** Creates the services of `grpc.reflection`, in the versions v1 and v1alpha. */
export function reflectionServices(): [ServiceDefinition, Translations][] {
  const health = new protobuf.Root().loadSync(healthFile, { keepCase: true });
  health.resolveAll();
  const fileDescriptorProtos = describeFiles([schema, health]);
  // The library gets a single entry with all file descriptors. A whole package definition would repeat the descriptors
  // for each type, and the library would decode every copy.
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

/** Serves reflection requests in sequence. It reads the next request when the client has read the previous response. */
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
