import { service as healthService } from 'grpc-health-check';
import { locksServiceName } from '../../../shared/grpc-messages/locks.ts';
import {
  adminServiceName,
  clusterServiceName,
  gatewayServiceName,
  registryServiceName,
  serviceOf,
} from '../../../shared/grpc-messages/protocol.ts';
import { schema } from '../../../shared/grpc-messages/schema.ts';
import { sourcesServiceName } from '../../../shared/grpc-messages/sources.ts';
import type { ApiOptions } from '../api-options.ts';
import { Pipeline } from '../pipeline.ts';
import { adminMethods } from './admin-service.ts';
import { methodsOf, type Translations } from './calls.ts';
import { gatewayMethods } from './gateway-service.ts';
import { HealthService } from './health-service.ts';
import { GrpcConnections } from './listeners.ts';
import { lockMethods } from './locks-service.ts';
import { GrpcServer } from './protocol/grpc-server.ts';
import { reflectionServices } from './reflection.ts';
import { clusterMethods, registryMethods } from './services.ts';
import { sourceMethods } from './sources-service.ts';
import { decodeMapsSparsely } from './sparse-maps.ts';
import { adviseAds } from './xds-advice.ts';
import { xdsMethods, xdsPackage } from './xds-service.ts';

decodeMapsSparsely(schema);

/** The size limit for health and reflection requests. They contain only a name, which their responses repeat. */
const bytesOfName = 1024;

/** The registry's gRPC API. */
export interface GrpcApi {
  /**
   * @param address with port 0, the system chooses a free port
   * @returns the bound port
   * @throws Error if the address cannot be bound
   */
  listen(address: { readonly host: string; readonly port: number }): Promise<number>;
  /** Stops accepting calls, waits up to `graceMs` for the open calls, and then ends the remaining calls. */
  close(graceMs?: number): Promise<void>;
}

/** Returns the services of `proto/manifest/v1` by their full names. The tests of access rights use this list too. */
export function ownServices(pipeline: Pipeline): Readonly<Record<string, Translations>> {
  return {
    [registryServiceName]: registryMethods(pipeline),
    [clusterServiceName]: clusterMethods,
    [adminServiceName]: adminMethods,
    [gatewayServiceName]: gatewayMethods,
    [locksServiceName]: lockMethods,
    [sourcesServiceName]: sourceMethods,
  };
}

/** Creates a server with Manifest's own services, `grpc.health.v1`, reflection and xDS. It does not listen yet. */
export function createGrpcServer(options: ApiOptions): GrpcApi {
  const pipeline = new Pipeline(options, 'gRPC');
  const { bodyBytes } = pipeline.services.limits;
  const health = new HealthService(options.cluster, options.logger);
  const server = new GrpcServer(pipeline.budget.held, [
    ...Object.entries(ownServices(pipeline)).flatMap(([name, methods]) =>
      methodsOf(pipeline, serviceOf(name), methods, bodyBytes),
    ),
    ...methodsOf(pipeline, healthService, health.methods, bytesOfName, 'grpc.health.'),
  ]);
  // Reflection is loaded on demand: its descriptors take longer to build than the rest of the server, and few clients
  // use them.
  server.addOnDemand('grpc.reflection', () =>
    reflectionServices().flatMap(([service, methods]) => methodsOf(pipeline, service, methods, bytesOfName)),
  );
  server.addOnDemand(xdsPackage, () => xdsMethods(pipeline));
  adviseAds(server);
  const connections = new GrpcConnections((socket) => server.accept(socket), pipeline);

  return {
    async listen({ host, port }) {
      const bound = await connections.listen(host, port);
      await health.start();
      return bound;
    },
    async close(graceMs = 2_000) {
      health.stop();
      pipeline.close();
      connections.close();
      await server.close(graceMs);
    },
  };
}
