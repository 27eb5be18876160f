import { onTestFinished } from 'vitest';
import { systemFacilities } from '../../../src/client/calls/facilities.ts';
import { ManifestClient as GrpcClient } from '../../../src/client/grpc/index.ts';
import { ManifestClient as RestClient } from '../../../src/client/index.ts';
import type { ManifestClient } from '../../../src/client/manifest-client.ts';
import type { TestRegistry } from '../../../src/testing/index.ts';
import { PausableProxy } from '../../consensus/transport/tcp.ts';
import type { Protocol } from '../members.ts';

export interface Program {
  readonly client: ManifestClient;
  /** Each proxy is one of the client's addresses. They all lead to the same registry, and the first one is asked first. */
  readonly proxies: readonly [PausableProxy, PausableProxy];
  /** Moves the client's clock without running its timers, as a pause of the process does. */
  skip(durationMs: number): void;
}

export async function programAt(registry: TestRegistry, protocol: Protocol): Promise<Program> {
  const isRest = protocol === 'REST';
  const port = Number((isRest ? registry.url : registry.grpcAddress).split(':').at(-1));
  const proxies = [new PausableProxy(port), new PausableProxy(port)] as const;
  const addresses: string[] = [];
  for (const proxy of proxies) addresses.push(`${isRest ? 'http://' : ''}127.0.0.1:${await proxy.listen()}`);
  let skippedMs = 0;
  const facilities = {
    ...systemFacilities,
    monotonicMs: () => systemFacilities.monotonicMs() + skippedMs,
    random: () => 0.9 + Math.random() / 10,
  };
  const client = new (isRest ? RestClient : GrpcClient)(addresses, { discover: false, environment: facilities });
  onTestFinished(async () => {
    for (const proxy of proxies) proxy.resume();
    await client[Symbol.asyncDispose]();
    await Promise.all(proxies.map((proxy) => proxy.close()));
  });
  return {
    client,
    proxies,
    skip(durationMs) {
      skippedMs += durationMs;
    },
  };
}

export function aborted(signal: AbortSignal): Promise<unknown> {
  return new Promise((resolve) => {
    if (signal.aborted) resolve(signal.reason);
    signal.addEventListener('abort', () => resolve(signal.reason));
  });
}

/** Returns a promise, and the function that resolves it. */
export function gate(): { readonly opened: Promise<void>; open(): void } {
  let open = () => {};
  const opened = new Promise<void>((resolve) => {
    open = resolve;
  });
  return { opened, open };
}
