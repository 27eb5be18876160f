import type { AddressInfo, Server } from 'node:net';
import { Readable } from 'node:stream';
import { pino } from 'pino';
import type { ApiOptions, OperatorService } from '../../../src/server/api/api-options.ts';
import { createGrpcServer } from '../../../src/server/api/grpc/server.ts';
import { PrometheusMetrics } from '../../../src/server/api/metrics/metrics.ts';
import { createRestServer } from '../../../src/server/api/rest/server.ts';
import { GatewayCalls } from '../../../src/server/gateway/gateway-calls.ts';
import { patienceMs } from '../../harness/wait-for.ts';
import { fakeLocks } from './fake-locks.ts';
import { FakeRegistry } from './fake-registry.ts';
import { fakeSources } from './fake-sources.ts';

export type TestServerSettings = Partial<
  Pick<
    ApiOptions,
    | 'allowedHosts'
    | 'audit'
    | 'authToken'
    | 'issuers'
    | 'trustedProxies'
    | 'hasFastPath'
    | 'heartbeatRejected'
    | 'budget'
    | 'limits'
    | 'logger'
    | 'memberAddresses'
    | 'operator'
    | 'nodeInvitations'
    | 'tokens'
  >
>;

/** One way to reach a registry over REST. */
export interface RestTestServer {
  readonly url: string;
  readonly server: Server;
  readonly fake: FakeRegistry;
  readonly metrics: PrometheusMetrics;
  close(): Promise<void>;
}

export interface GrpcTestServer {
  readonly address: string;
  readonly fake: FakeRegistry;
  readonly metrics: PrometheusMetrics;
  /** @param graceMs for what is under way; little when absent */
  close(graceMs?: number): Promise<void>;
}

const silent = pino({ level: 'silent' });

/** What operators asked for is in `asked`. */
export function operatorFor(clusterSecrets: readonly string[] | null, asked: string[] = []): OperatorService {
  return {
    clusterSecrets,
    backUp: async () => Readable.from([Buffer.from('a '), Buffer.from('backup')]),
    removeMember: async (id) => void asked.push(`remove ${id}`),
    moveLeadership: async (to) => void asked.push(`lead ${to}`),
    drainMember: async (id, isDrained) => void asked.push(`${isDrained ? 'drain' : 'undrain'} ${id}`),
    invitations: async () => ({ member: 'node-1', invitations: [] }),
    revokeInvitation: async (id) => void asked.push(`revoke ${id}`),
    async invite({ replaces = 'nobody', valid_seconds }) {
      asked.push(`invite for ${valid_seconds} s in place of ${replaces}`);
      return { token: 'mjt_token', address: '10.0.0.1:8503', node: 'node-4', expires_at: '2026-01-01T13:00:00.000Z' };
    },
  };
}

function optionsFor(fake: FakeRegistry, metrics: PrometheusMetrics, settings: TestServerSettings): ApiOptions {
  metrics.watchServices(fake);
  metrics.watchServiceStates({ serviceStates: async () => null });
  const common = { registry: fake, cluster: fake, authToken: null, passTokenOn: false, logger: silent, metrics };
  return { ...common, locks: fakeLocks(fake), sources: fakeSources(fake), operator: operatorFor(null), ...settings };
}

export async function startGrpc(settings: TestServerSettings = {}, fake = new FakeRegistry()): Promise<GrpcTestServer> {
  const metrics = new PrometheusMetrics();
  const grpc = createGrpcServer(optionsFor(fake, metrics, settings));
  const port = await grpc.listen({ host: '127.0.0.1', port: 0 });
  return { address: `127.0.0.1:${port}`, fake, metrics, close: (graceMs = 100) => grpc.close(graceMs) };
}

/** The gateway inside a member. */
export async function startInside(
  settings: TestServerSettings = {},
  fake = new FakeRegistry(),
  host = '127.0.0.1',
): Promise<RestTestServer> {
  const metrics = new PrometheusMetrics();
  const rest = createRestServer(optionsFor(fake, metrics, settings));
  await rest.listen({ host, port: 0 });
  return { url: urlOf(rest.server.address()), server: rest.server, fake, metrics, close: () => rest.close() };
}

/** The gateway alone in front of a member's gRPC: the member asks for the token, the gateway hands it on. */
export async function startInFront(
  settings: TestServerSettings = {},
  fake = new FakeRegistry(),
): Promise<RestTestServer> {
  const member = await startGrpc(settings, fake);
  const client = new GatewayCalls([member.address], { timeoutMs: patienceMs, discover: false });
  const metrics = new PrometheusMetrics();
  metrics.watchServices(client);
  const rest = createRestServer({
    registry: client,
    cluster: client,
    locks: client.servedLocks,
    sources: client.servedSources,
    logger: silent,
    metrics,
    ...settings,
    operator: undefined,
    authToken: null,
    passTokenOn: true,
  });
  await rest.listen({ host: '127.0.0.1', port: 0 });
  return {
    url: urlOf(rest.server.address()),
    server: rest.server,
    fake,
    metrics,
    async close() {
      await rest.close();
      client.close();
      await member.close();
    },
  };
}

function urlOf(address: string | AddressInfo | null): string {
  if (typeof address !== 'object' || address === null) throw new Error('The gateway does not listen on a port.');
  return `http://127.0.0.1:${address.port}`;
}
