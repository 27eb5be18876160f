import { Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js';
import { freePorts } from '../cluster.ts';

/** The only method of `greeter.proto`. */
export const identifyPath = '/xdstest.Greeter/Identify';

/** Each call takes this long, so that calls are in flight when something changes, and so that callers use little CPU time. */
const workMs = 2;

const same = (bytes: Buffer): Buffer => bytes;

/** A gRPC server that knows nothing of the registry, and responds to each call with its id. */
export interface Backend {
  readonly id: string;
  readonly address: string;
  /** Closes all connections at once, so a call that is still in flight fails. */
  kill(): void;
}

export async function startBackend(id: string): Promise<Backend> {
  const server = new Server();
  const identity = Buffer.concat([Buffer.from([0x0a, id.length]), Buffer.from(id)]);
  const identify = (_: unknown, respond: sendUnaryData<Buffer>) => setTimeout(respond, workMs, null, identity);
  server.register(identifyPath, identify, same, same, 'unary');
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  await new Promise<void>((resolve, reject) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), (error) => (error ? reject(error) : resolve())),
  );
  return { id, address, kill: () => server.forceShutdown() };
}
