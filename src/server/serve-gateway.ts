import type { Logger } from 'pino';
import { connectionLimit } from '../api/admission/connection-limit.ts';
import { oneAddressOf } from '../api/http/one-address.ts';
import { PrometheusMetrics } from '../api/metrics/metrics.ts';
import { createRestServer } from '../api/rest/server.ts';
import type { CaSource } from '../client/calls/member.ts';
import { GatewayCalls } from './gateway/gateway-calls.ts';
import { certificateGauges } from './security/certificate-expiry.ts';
import { listeningText, tlsFromFiles } from './security/client-tls.ts';

export interface GatewayOptions {
  /** gRPC addresses of the members. */
  readonly endpoints: readonly string[];
  readonly host: string;
  readonly port: number;
  /** The host names, in lower case, under which browsers may reach the gateway. */
  readonly allowedHosts: readonly string[];
  readonly logLevel: string;
  /** The CA certificate in PEM format. If it is set, the gateway connects to the members with TLS. */
  readonly ca?: CaSource;
  /** The certificate and key files with which the gateway serves TLS to its own clients. */
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
}

export interface RunningGateway {
  /** Finishes the requests in progress, and then closes the gateway. */
  stop(): Promise<void>;
}

/**
 * Starts a standalone gateway. It runs the same REST server as a member, and forwards each request to the cluster over
 * gRPC.
 * @throws Error if the gateway cannot listen on the port
 */
export async function serveGateway(
  { endpoints, host, port, allowedHosts, ca, tlsCert, tlsKey = '' }: Omit<GatewayOptions, 'logLevel'>,
  logger: Logger,
): Promise<RunningGateway> {
  const tls = tlsCert ? tlsFromFiles({ tlsCert, tlsKey, allowsPlaintext: false }, logger) : undefined;
  // The gRPC client needs no request limit, because the REST server already limits the requests.
  const client = new GatewayCalls(endpoints, { maxRequests: Number.POSITIVE_INFINITY, ca });
  const metrics = new PrometheusMetrics();
  metrics.watchServices(client);
  metrics.watchMember(() => certificateGauges(tls?.chain()));
  const rest = createRestServer({
    registry: client,
    cluster: client,
    locks: client.servedLocks,
    // The gateway checks no tokens. It forwards them, and the members check them.
    authToken: null,
    passTokenOn: true,
    tls,
    allowedHosts: [host.toLowerCase(), ...allowedHosts],
    logger,
    metrics,
    limits: { connections: connectionLimit() },
  });
  try {
    await rest.listen({ host: await oneAddressOf(host), port, listenTextResolver: listeningText(tls) });
  } catch (error) {
    client.close();
    throw error;
  }
  return {
    async stop() {
      await rest.close();
      client.close();
    },
  };
}
