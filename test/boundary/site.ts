/** A member in this process that can restart on its ports, with a gateway. Everything runs until the test ends. */

import type { AddressInfo } from 'node:net';
import { onTestFinished, vi } from 'vitest';
import { MemoryFiles } from '../../src/consensus/storage/memory-files.ts';
import { ServedTime } from '../../src/member/leases/served-time.ts';
import { DnsServer } from '../../src/server/api/dns/server.ts';
import { createGrpcServer } from '../../src/server/api/grpc/server.ts';
import { createRestServer } from '../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../src/server/gateway/gateway-calls.ts';
import { MovableClock } from '../../src/testing/movable-clock.ts';
import { freePorts } from '../harness/cluster.ts';
import { call } from '../harness/rest.ts';
import { apisOf, startMember } from '../server/api/dns/dns-member.ts';
import { stopRealTime } from '../virtual-time.ts';

const host = '127.0.0.1';
const adminToken = 'the-token-of-the-fleet';

/** With so few entries, a restart loads a snapshot and then replays a log. A lease must outlast gaps of many days. */
const flags = { 'snapshot-every-entries': '10', 'ttl-max': '31536000' };

export type Site = Awaited<ReturnType<typeof startSite>>;

export async function startSite() {
  const [restPort = 0, grpcPort = 0, dnsPort = 0] = await freePorts(3);
  const files = new MemoryFiles();
  onTestFinished(stopRealTime());
  const standing = MovableClock.source;
  let aheadMs = 0;
  const served = vi.spyOn(ServedTime.prototype, 'take');
  onTestFinished(() => served.mockRestore());
  MovableClock.source = { ...standing, wallMs: () => standing.wallMs() + aheadMs };

  async function start() {
    const { member, clock, stop } = await startMember(undefined, files, flags);
    const { tokens } = member.registry;
    const apis = { ...apisOf(member), tokens, authToken: adminToken, anonymous: 'read' } as const;
    const [rest, grpc] = [createRestServer(apis), createGrpcServer(apis)];
    const dns = new DnsServer({ ...apis, memberAddresses: () => [], allowed: [] });
    await rest.listen({ host, port: restPort });
    await grpc.listen({ host, port: grpcPort });
    await dns.reserve(host, dnsPort);
    await dns.open();
    return {
      clock,
      apis,
      async stop() {
        const closed = Promise.all([rest.close(), grpc.close(0), dns.close()]);
        rest.server.closeAllConnections();
        await closed;
        await stop();
        aheadMs = clock.wallMs() - standing.wallMs();
      },
    };
  }

  let running = await start();
  onTestFinished(() => running.stop());
  const [url, grpcAddress] = [`http://${host}:${restPort}`, `${host}:${grpcPort}`];
  const calls = new GatewayCalls([grpcAddress], { timeoutMs: 30_000, discover: false });
  const { logger } = running.apis;
  const gateway = createRestServer({ registry: calls, cluster: calls, authToken: null, passTokenOn: true, logger });
  await gateway.listen({ host, port: 0 });
  onTestFinished(async () => {
    calls.close();
    await gateway.close();
  });

  return {
    url,
    restPort,
    grpcAddress,
    dnsPort,
    gatewayUrl: `http://${host}:${(gateway.server.address() as AddressInfo).port}`,
    /** Sends a request as an admin, and returns the body of its response. */
    async write(method: 'POST' | 'PUT' | 'PATCH' | 'DELETE', path: string, body?: object) {
      const response = await call(url, method, `/v1/${path}`, body, {
        headers: { authorization: `Bearer ${adminToken}` },
        timeoutMs: 60_000,
      });
      if (response.status >= 300) throw new Error(`${method} ${path}: ${JSON.stringify(response.body)}`);
      return response.body;
    },
    advance: (durationMs: number) => running.clock.advance(durationMs),
    /** Moves the time of day, and the lease clock in the next tick. It runs no timers, because an hour of them costs seconds. */
    skip(durationMs: number): void {
      aheadMs += durationMs;
      served.mockImplementationOnce((wantedMs) => wantedMs + durationMs);
    },
    async restart(): Promise<void> {
      await running.stop();
      running = await start();
    },
  };
}
