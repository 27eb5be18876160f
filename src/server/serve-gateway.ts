import type { Logger } from 'pino';
import { connectionLimit } from '../api/admission/connection-limit.ts';
import { oneAddressOf } from '../api/http/one-address.ts';
import { PrometheusMetrics } from '../api/metrics/metrics.ts';
import { throwIfDenied } from '../api/operations.ts';
import { createRestGateway } from '../api/rest/server.ts';
import { systemClock } from '../base/runtime/system-environment.ts';
import type { CaSource } from '../client/calls/member.ts';
import { RegistryCalls } from '../client/calls/registry-calls.ts';
import { grpcTransport } from '../client/grpc/grpc-member.ts';
import type { ServedOptions, WatchQuery } from '../model/service.ts';
import {
  parseHeartbeatTarget,
  parseHeartbeatTargets,
  parseMaintenance,
  parseRegistrationBody,
  parseUpdate,
} from '../model/validation/validation.ts';
import { PauseDetector } from '../node/leases/pause-detector.ts';
import { tlsFromFiles } from './security/client-tls.ts';

export interface GatewayOptions {
  /** gRPC addresses of the members. */
  readonly endpoints: readonly string[];
  readonly host: string;
  readonly port: number;
  /** Host names under which web pages may use it, in lower case. */
  readonly allowedHosts: readonly string[];
  readonly logLevel: string;
  /** In PEM. With it, the gateway uses TLS to the members. */
  readonly ca?: CaSource;
  /** Files for TLS to its own clients. */
  readonly tlsCert?: string | undefined;
  readonly tlsKey?: string | undefined;
}

export interface RunningGateway {
  /** Answers what is under way, then closes. */
  stop(): Promise<void>;
}

/** How often the gateway notes that it runs. */
const tickMs = 100;

/** Validates writes, and rejects those that may have waited while the gateway was paused, as a member does. */
export class GatewayCalls extends RegistryCalls {
  readonly #pauses = new PauseDetector(systemClock);
  readonly #ticks = setInterval(() => this.#pauses.tick(), tickMs);

  override async register(input: unknown, options: ServedOptions = {}) {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.register(parseRegistrationBody(input), options);
  }

  override async update(input: unknown, options: ServedOptions = {}) {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.update(parseUpdate(input), options);
  }

  override async setMaintenance(input: unknown, options: ServedOptions = {}) {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.setMaintenance(parseMaintenance(input), options);
  }

  override async deregister(input: unknown, options: ServedOptions = {}) {
    this.#pauses.rejectOldWrite(options.arrivedMs);
    return super.deregister(parseHeartbeatTarget(input), options);
  }

  override async heartbeat(input: unknown, options: ServedOptions = {}) {
    // A gateway does not know the leases, so nothing else would limit its memory.
    if (options.overLimit) throw options.overLimit;
    return super.heartbeat(parseHeartbeatTarget(input), options);
  }

  override async heartbeats(inputs: readonly unknown[], options: ServedOptions = {}) {
    if (options.overLimit) throw options.overLimit;
    const { targets, malformed } = parseHeartbeatTargets(inputs);
    const { renewed, failed } = await super.heartbeats(targets, options);
    return { renewed, failed: [...malformed, ...failed] };
  }

  /** A client resumes a watch with its next token. A gateway has only the one of the request, so it passes the refusal on. */
  override watch(query: WatchQuery, options: ServedOptions = {}) {
    return super.watch(query, { ...options, onInterrupted: throwIfDenied });
  }

  override close(): void {
    clearInterval(this.#ticks);
    super.close();
  }
}

/** REST in front of a cluster: the gateway of a member, over the gRPC client. @throws when the port cannot be listened on */
export async function serveGateway(
  { endpoints, host, port, allowedHosts, ca, tlsCert, tlsKey = '' }: Omit<GatewayOptions, 'logLevel'>,
  logger: Logger,
): Promise<RunningGateway> {
  const tls = tlsCert ? tlsFromFiles({ tlsCert, tlsKey, allowsPlaintext: false }, logger) : undefined;
  // The gateway limits the requests of its own clients.
  const client = new GatewayCalls(grpcTransport, endpoints, { maxRequests: Number.POSITIVE_INFINITY, ca });
  const metrics = new PrometheusMetrics();
  metrics.watchServices(client);
  const rest = createRestGateway({
    registry: client,
    cluster: client,
    // The members know the token, and check it.
    authToken: null,
    passTokenOn: true,
    tls,
    allowedHosts: [host.toLowerCase(), ...allowedHosts],
    logger,
    metrics,
    limits: { connections: connectionLimit() },
  });
  try {
    await rest.listen({ host: await oneAddressOf(host), port });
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
