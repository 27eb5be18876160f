import { lookup } from 'node:dns/promises';
import { once } from 'node:events';
import { type AddressInfo, createServer, type Server, type Socket } from 'node:net';
import type { Pipeline } from '../pipeline.ts';

/** Listens for connections, and limits their number. */
export class GrpcConnections {
  readonly #accept: (socket: Socket) => void;
  readonly #pipeline: Pipeline;
  readonly #servers: Server[] = [];

  constructor(accept: (socket: Socket) => void, pipeline: Pipeline) {
    this.#accept = accept;
    this.#pipeline = pipeline;
  }

  /**
   * Listens on every address of `host` that this machine has: `localhost` may have two.
   * @returns the bound port
   * @throws Error if an address is in use, or if this machine has none of the addresses
   */
  async listen(host: string, port: number): Promise<number> {
    let bound = port;
    let failure: NodeJS.ErrnoException | null = null;
    for (const { address } of await lookup(host, { all: true })) {
      const server = createServer((socket) => this.#accept(socket));
      this.#pipeline.watch(server);
      try {
        await once(server.listen({ host: address, port: bound }), 'listening');
      } catch (error) {
        failure = error as NodeJS.ErrnoException;
        if (failure.code === 'EADDRINUSE') break;
        continue;
      }
      this.#servers.push(server);
      bound = (server.address() as AddressInfo).port;
    }
    if (failure && (failure.code === 'EADDRINUSE' || this.#servers.length === 0)) {
      this.close();
      throw new Error(`cannot listen for gRPC on ${host}:${port}: ${failure.message}`);
    }
    return bound;
  }

  /** Stops accepting connections. Open connections stay open. */
  close(): void {
    for (const server of this.#servers.splice(0)) server.close();
  }
}
