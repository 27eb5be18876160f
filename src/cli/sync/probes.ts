import { once } from 'node:events';
import { createServer, type Server } from 'node:http';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { SourceHolderEvent } from '../../sync/holder/source-holder.ts';
import { usageError } from '../terminal/exit-codes.ts';

/**
 * Answers `/livez` and `/readyz` for a sync. The sync is ready once it has filled its source or become a standby, because
 * both prove that it has read its origin and that the registry accepts it. It stays ready during a later outage.
 */
export class ProbeServer {
  #isReady = false;
  readonly #server: Server = createServer(({ url }, response) => {
    if (url === '/readyz') response.statusCode = this.#isReady ? 200 : 503;
    else if (url !== '/livez') response.statusCode = 404;
    response.end();
  });

  /** Listens on all addresses, because a kubelet connects to the address of the pod. */
  static async listen(port: number): Promise<ProbeServer> {
    const probes = new ProbeServer();
    await once(probes.#server.listen(port), 'listening').catch((error: unknown) => {
      throw usageError(`cannot listen on --probe-port ${port}: ${errorText(error)}`);
    });
    return probes;
  }

  note({ type }: SourceHolderEvent): void {
    if (type === 'synced' || type === 'standby') this.#isReady = true;
  }

  [Symbol.dispose](): void {
    this.#server.close();
    this.#server.closeAllConnections();
  }
}
