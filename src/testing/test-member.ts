import type { AddressInfo } from 'node:net';
import { pino } from 'pino';
import { type MemoryFiles, memoryStorage } from '../consensus/storage/memory-files.ts';
import { MemoryNetwork } from '../consensus/transport/memory-transport.ts';
import { Member } from '../member/member.ts';
import type { ApiOptions } from '../server/api/api-options.ts';
import { createGrpcServer } from '../server/api/grpc/server.ts';
import { PrometheusMetrics } from '../server/api/metrics/metrics.ts';
import { createRestServer } from '../server/api/rest/server.ts';
import { readOptions } from '../server/config/options.ts';
import { compatOf, settingsOf } from '../server/serve-member.ts';
import type { Clock } from '../shared/base/clock.ts';
import { systemRandom } from '../shared/base/runtime/system-facilities.ts';
import { ProbeProcess } from '../shared/probes/probe-process.ts';

export const host = '127.0.0.1';

/** The interval at which the registry checks for expired leases. */
export const tickMs = 100;

export interface Ports {
  readonly rest: number;
  readonly grpc: number;
}

/** The servers that listen on the ports of a test registry. */
export interface Listeners {
  readonly ports: Ports;
  close(): Promise<void>;
}

/** The member of a test registry, from one start to the next. */
export interface TestMember {
  readonly member: Member;
  /** @param ports with 0, the system chooses a free port */
  listen(ports: Ports): Promise<Listeners>;
}

export async function startTestMember(clock: Clock, files: MemoryFiles, authToken: string | null): Promise<TestMember> {
  const logger = pino({ level: 'silent' });
  const metrics = new PrometheusMetrics();
  const options = readOptions({ flags: { 'tick-ms': String(tickMs) }, environment: {} });
  const member = await Member.start(
    { ...settingsOf(options), restAddress: '', grpcAddress: '' },
    {
      clock,
      random: systemRandom,
      storage: memoryStorage(files),
      transport: new MemoryNetwork((delayMs, deliver) => clock.after(delayMs, deliver)).transport(options.nodeId),
      probes: new ProbeProcess([], logger),
      logger,
      metrics,
    },
  );
  const { registry, cluster } = member;
  metrics.watchServices(cluster);
  metrics.watchServiceStates(registry);
  const apis = {
    registry,
    cluster,
    compat: compatOf(member, options),
    locks: member.locks,
    sources: member.sources,
    tokens: registry.tokens,
    audit: member.audit,
    authToken,
    passTokenOn: false,
    logger,
    metrics,
  };
  return { member, listen: (ports) => listen(apis, ports) };
}

async function listen(apis: ApiOptions, ports: Ports): Promise<Listeners> {
  const rest = createRestServer(apis);
  const grpc = createGrpcServer(apis);
  await rest.listen({ host, port: ports.rest });
  const grpcPort = await grpc.listen({ host, port: ports.grpc });
  return {
    ports: { rest: (rest.server.address() as AddressInfo).port, grpc: grpcPort },
    async close() {
      await Promise.all([rest.close(), grpc.close(0)]);
    },
  };
}
