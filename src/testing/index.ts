/** Entry point of `chora-manifest/testing`: a registry for the tests of services that use one. */

import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import { memoryStorage } from '../consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../consensus/transport/memory-transport.ts';
import { Member } from '../member/member.ts';
import { createGrpcServer } from '../server/api/grpc/server.ts';
import { PrometheusMetrics } from '../server/api/metrics/metrics.ts';
import { createRestServer } from '../server/api/rest/server.ts';
import { readOptions } from '../server/config/options.ts';
import { compatOf, settingsOf } from '../server/serve-member.ts';
import { systemRandom } from '../shared/base/runtime/system-facilities.ts';
import { ProbeProcess } from '../shared/probes/probe-process.ts';
import { MovableClock } from './movable-clock.ts';
import { type RegionInstance, type RegionOptions, TestRegions } from './test-regions.ts';

export type { RegionInstance, RegionOptions };

const host = '127.0.0.1';

/** The interval at which the registry checks for expired leases. */
const tickMs = 100;

export interface TestRegistryOptions {
  /** Bearer token that writes need; none by default. */
  readonly authToken?: string | undefined;
}

export interface TestRegistry {
  /** The REST URL, for `chora-manifest-client`, `MANIFEST_URL` and the Python client. */
  readonly url: string;
  /** The gRPC address, for `chora-manifest`, `chora-manifest-client/grpc` and `MANIFEST_ENDPOINTS`. */
  readonly grpcAddress: string;
  /**
   * Moves the registry's clock forward, for example to let leases end. The clocks of clients do not move: an instance that
   * a client keeps registered expires, and the client registers it again.
   */
  advance(durationMs: number): Promise<void>;
  /**
   * Replaces the instances that the registry has copied from another region, so that a test can fail over to that
   * region. The copies become `unknown` if the clock moves 10 minutes beyond the last call.
   */
  setRegion(name: string, instances: readonly RegionInstance[], options?: RegionOptions): Promise<void>;
  close(): Promise<void>;
  [Symbol.asyncDispose](): Promise<void>;
}

/**
 * Starts an empty registry in this process, with its data in memory. It is one member of the real registry, so it validates,
 * expires and responds in the same way; only its own instance of the service `manifest` is missing.
 * It also works while a test replaces the timers, because the server imports `setImmediate` from node:timers.
 */
export async function startTestRegistry({ authToken }: TestRegistryOptions = {}): Promise<TestRegistry> {
  const clock = new MovableClock();
  const logger = pino({ level: 'silent' });
  const metrics = new PrometheusMetrics();
  const options = readOptions({ flags: { 'tick-ms': String(tickMs) }, environment: {} });
  const member = await Member.start(
    { ...settingsOf(options), restAddress: '', grpcAddress: '' },
    {
      clock,
      random: systemRandom,
      storage: memoryStorage(),
      transport: new MemoryNetwork((delayMs, deliver) => clock.after(delayMs, deliver)).transport(options.nodeId),
      probes: new ProbeProcess([], logger),
      logger,
      metrics,
    },
  );
  const { registry, cluster } = member;
  metrics.watchServices(cluster);
  metrics.watchServiceStates(registry);
  const compat = compatOf(member, options);
  const apis = {
    registry,
    cluster,
    compat,
    locks: member.locks,
    sources: member.sources,
    tokens: registry.tokens,
    audit: member.audit,
    authToken: authToken ?? null,
    passTokenOn: false,
    logger,
    metrics,
  };
  const rest = createRestServer(apis);
  const grpc = createGrpcServer(apis);
  await rest.listen({ host, port: 0 });
  const grpcPort = await grpc.listen({ host, port: 0 });
  while ((await cluster.health()).status !== 'healthy') await clock.advance(tickMs);

  const regions = new TestRegions(member.sources);
  const close = async () => {
    await Promise.all([rest.close(), grpc.close(0)]);
    await member.stop();
  };
  return {
    url: `http://${host}:${(rest.server.address() as AddressInfo).port}`,
    grpcAddress: `${host}:${grpcPort}`,
    // Two extra ticks let the registry notice a lease that ends at the very end of this time.
    advance: (durationMs) => clock.advance(durationMs + 2 * tickMs),
    setRegion: (name, instances, regionOptions) => regions.set(name, instances, regionOptions),
    close,
    [Symbol.asyncDispose]: close,
  };
}
