import type { Logger } from 'pino';
import type { CaSource } from '../client/calls/member.ts';
import { parseAddress } from '../consensus/transport/address.ts';
import { isLoopback } from '../shared/base/loopback.ts';
import { limitYoungGeneration } from '../shared/base/runtime/process-heap.ts';
import { askingMembers } from './api/access/remote-callers.ts';
import { connectionLimit } from './api/admission/connection-limit.ts';
import type { ApiOptions } from './api/api-options.ts';
import { oneAddressOf } from './api/http/one-address.ts';
import { PrometheusMetrics } from './api/metrics/metrics.ts';
import { createRestServer } from './api/rest/server.ts';
import { GatewayCalls } from './gateway/gateway-calls.ts';
import type { XdsPort } from './gateway/xds/xds-port.ts';
import { certificateGauges } from './security/certificate-expiry.ts';
import { listeningText, tlsFromFiles } from './security/client-tls.ts';

export interface GatewayOptions {
  /** gRPC addresses of the members. */
  readonly endpoints: readonly string[];
  readonly host: string;
  readonly port: number;
  /** The port on which the gateway serves xDS to gRPC clients. Without this option, the gateway serves no xDS. */
  readonly xdsPort?: number | undefined;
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
 * @throws Error if the gateway cannot listen on a port
 */
export async function serveGateway(
  { endpoints, host, port, xdsPort, allowedHosts, ca, tlsCert, tlsKey = '' }: Omit<GatewayOptions, 'logLevel'>,
  logger: Logger,
): Promise<RunningGateway> {
  limitYoungGeneration();
  const tls = tlsCert ? tlsFromFiles({ tlsCert, tlsKey, allowsPlaintext: false }, logger) : undefined;
  // The gRPC client needs no request limit, because the REST server already limits the requests.
  const client = new GatewayCalls(endpoints, { maxRequests: Number.POSITIVE_INFINITY, ca });
  const metrics = new PrometheusMetrics();
  metrics.watchServices(client);
  metrics.watchMember(() => certificateGauges(tls?.chain()));
  const exposesLocalMember = !isLoopback(host) && endpoints.some((each) => isLoopback(parseAddress(each).host));
  const api: ApiOptions = {
    registry: client,
    cluster: client,
    locks: client.servedLocks,
    sources: client.servedSources,
    whoAmI: (options) => client.whoAmI(options),
    readiness: (options) => client.readiness(options),
    // The gateway checks no tokens. It forwards them, and the members check them.
    authToken: null,
    passTokenOn: true,
    admitAnonymous: exposesLocalMember ? askingMembers((options) => client.whoAmI(options)) : undefined,
    tls,
    allowedHosts: [host.toLowerCase(), ...allowedHosts],
    logger,
    metrics,
    limits: { connections: connectionLimit() },
  };
  const rest = createRestServer(api);
  let xds: XdsPort | undefined;
  try {
    if (xdsPort !== undefined) {
      const { serveXdsPort } = await import('./gateway/xds/xds-port.ts');
      xds = await serveXdsPort({ endpoints, ca, host, port: xdsPort }, api);
    }
    await rest.listen({ host: await oneAddressOf(host), port, listenTextResolver: listeningText(tls) });
  } catch (error) {
    await xds?.close();
    client.close();
    throw error;
  }
  return {
    async stop() {
      await Promise.all([rest.close(), xds?.close()]);
      client.close();
    },
  };
}
