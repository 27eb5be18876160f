/** Entry point of `chora-manifest/testing`: a registry for the tests of services that use one. */

import { forgetRegistrations } from '../client/discovery/process-registrations.ts';
import { TestCluster } from './test-cluster.ts';
import { host, tickMs } from './test-member.ts';
import { type RegionInstance, type RegionOptions, TestRegions } from './test-regions.ts';

export type { RegionInstance, RegionOptions };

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

/** A test registry in the process of the test, which can also fail. */
export interface LocalTestRegistry extends TestRegistry {
  /** Restarts the registry with its data, and ends all watches. Instances are `unknown` until their next heartbeat. */
  restart(): Promise<void>;
  /**
   * Ends all watches, and rejects every request with `service_unavailable` until `during` has ended. No lease ages in this
   * time. If the clock moves by more than 60 s meanwhile, the outage ends like a restart.
   * @returns the result of `during`
   */
  outage<Result>(during: () => Result | Promise<Result>): Promise<Result>;
}

/**
 * Starts an empty registry in this process, with its data in memory. It is one member of the real registry, so it validates,
 * expires and responds in the same way; only its own instance of the service `manifest` is missing.
 * It also works while a test replaces the timers, because the server imports `setImmediate` from node:timers.
 */
export async function startTestRegistry({ authToken }: TestRegistryOptions = {}): Promise<LocalTestRegistry> {
  const cluster = await TestCluster.start(authToken ?? null);
  // An earlier registry may have had these ports.
  forgetRegistrations([cluster.ports.rest, cluster.ports.grpc]);
  const regions = new TestRegions(() => cluster.sources);
  const close = (): Promise<void> => cluster.close();
  return {
    url: `http://${host}:${cluster.ports.rest}`,
    grpcAddress: `${host}:${cluster.ports.grpc}`,
    // Two extra ticks let the registry notice a lease that ends at the very end of this time.
    advance: (durationMs) => cluster.clock.advance(durationMs + 2 * tickMs),
    setRegion: (name, instances, regionOptions) => regions.set(name, instances, regionOptions),
    restart: () => cluster.restart(),
    outage: (during) => cluster.outage(during),
    close,
    [Symbol.asyncDispose]: close,
  };
}
