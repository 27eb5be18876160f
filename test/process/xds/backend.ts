import { Server, ServerCredentials, type ServerUnaryCall, type sendUnaryData, status } from '@grpc/grpc-js';
import { freePorts } from '../../harness/cluster.ts';

/** The only method of `greeter.proto`. */
export const identifyPath = '/xdstest.Greeter/Identify';

/** The programs in `examples/` call this method. */
const greetPath = '/greeter.v1.Greeter/Greet';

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

/** A `flaky` server fails the first attempt of each call, and a `stuck` server never responds. */
export type Behaviour = 'working' | 'flaky' | 'stuck';

export async function startBackend(id: string, behaviour: Behaviour = 'working'): Promise<Backend> {
  const server = new Server();
  const identity = Buffer.concat([Buffer.from([0x0a, id.length]), Buffer.from(id)]);
  const identify = ({ metadata }: ServerUnaryCall<Buffer, Buffer>, respond: sendUnaryData<Buffer>) => {
    const isRetry = metadata.get('grpc-previous-rpc-attempts').length > 0;
    if (behaviour === 'flaky' && !isRetry) respond({ code: status.UNAVAILABLE, details: 'first attempt' });
    else if (behaviour !== 'stuck') setTimeout(respond, workMs, null, identity);
  };
  for (const path of [identifyPath, greetPath]) server.register(path, identify, same, same, 'unary');
  const address = `127.0.0.1:${(await freePorts(1))[0]}`;
  await new Promise<void>((resolve, reject) =>
    server.bindAsync(address, ServerCredentials.createInsecure(), (error) => (error ? reject(error) : resolve())),
  );
  return { id, address, kill: () => server.forceShutdown() };
}
