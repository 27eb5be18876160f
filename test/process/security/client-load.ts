import { setTimeout as sleep } from 'node:timers/promises';
import { expect, onTestFinished } from 'vitest';
import type { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import type { ManifestClient } from '../../../src/client/index.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { instanceOf } from '../../server/security/secured.ts';

export const until = (what: string, look: () => Promise<unknown> | unknown) =>
  waitFor(async () => ((await look()) ? true : undefined), { everyMs: 100, what });

/** Writes and reads until it is stopped. `rounds` resolves after some more of them, and fails if a request did. */
export function load(clients: readonly (ManifestClient | GrpcClient)[]) {
  let count = 0;
  let isStopped = false;
  const running = (async () => {
    for (; !isStopped; count++) {
      for (const [i, client] of clients.entries()) {
        await client.register({ ...instanceOf(`billing-${i}`), version: `1.0.${count}` });
        expect((await client.getService(`billing-${i}`)).version).toBe(`1.0.${count}`);
      }
      // Limits the CPU time of this test.
      await sleep(50);
    }
  })();
  running.catch(() => {});
  const stop = () => {
    isStopped = true;
    return running;
  };
  onTestFinished(() => void stop().catch(() => {}));
  return {
    stop,
    rounds() {
      const wanted = count + 3;
      return Promise.race([running, until('requests', () => count >= wanted)]);
    },
  };
}

export function closing<Client extends ManifestClient | GrpcClient>(client: Client): Client {
  onTestFinished(() => client.close());
  return client;
}
