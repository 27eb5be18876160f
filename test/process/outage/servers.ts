import { once } from 'node:events';
import { createServer } from 'node:http';
import { promisify } from 'node:util';
import { Server, ServerCredentials, type sendUnaryData } from '@grpc/grpc-js';
import { identifyPath } from '../xds/backend.ts';

export interface ReceivedRequest {
  /** The name of the caller, which is the path of its HTTP requests. Only the caller `xds` uses gRPC. */
  readonly caller: string;
  readonly server: string;
  readonly atMs: number;
}

export interface CountingServer {
  readonly id: string;
  readonly interfaces: { readonly REST: string; readonly gRPC: string };
  close(): void;
}

const same = (bytes: Buffer): Buffer => bytes;

/** Starts a server that responds with its id over HTTP and gRPC, and adds each request except a probe to `received`. */
export async function startServer(
  id: string,
  host: string,
  [httpPort, grpcPort]: readonly number[],
  received: ReceivedRequest[],
): Promise<CountingServer> {
  const count = (caller: string) => received.push({ caller, server: id, atMs: performance.now() });
  // A request would fail if the server closed an idle connection at the same moment.
  const http = createServer({ keepAliveTimeout: 0 }, ({ url = '' }, response) => {
    if (url !== '/health') count(url.slice(1));
    response.end(id);
  });
  await once(http.listen(httpPort, host), 'listening');
  const grpc = new Server();
  const identify = (_: unknown, respond: sendUnaryData<Buffer>) => {
    count('xds');
    respond(null, Buffer.concat([Buffer.of(0x0a, id.length), Buffer.from(id)]));
  };
  grpc.register(identifyPath, identify, same, same, 'unary');
  await promisify(grpc.bindAsync.bind(grpc))(`${host}:${grpcPort}`, ServerCredentials.createInsecure());
  return {
    id,
    interfaces: { REST: `http://${host}:${httpPort}`, gRPC: `${host}:${grpcPort}` },
    close() {
      http.close().closeAllConnections();
      grpc.forceShutdown();
    },
  };
}
