import type { ServiceDefinition } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { SharedLimit } from '../../base/runtime/shared-limit.ts';
import { adminServiceName, clusterServiceName, registryServiceName, serviceOf } from '../../wire/protocol.ts';
import { schema } from '../../wire/schema.ts';
import { writeGuard } from '../access.ts';
import { AdmissionGate } from '../admission/budget.ts';
import { Connections } from '../admission/connections.ts';
import { heldMemory } from '../admission/held-memory.ts';
import { type ApiOptions, completeLimits } from '../api-options.ts';
import { Closing } from '../closing.ts';
import { checkBatchLength } from '../heartbeat-batch.ts';
import { adminImplementation } from './admin-service.ts';
import { checkArrival } from './arrival.ts';
import { type CallContext, tolerant } from './calls.ts';
import { takingEncoded } from './encoded.ts';
import { HealthService } from './health-service.ts';
import { GrpcConnections } from './listeners.ts';
import { GrpcServer } from './protocol/grpc-server.ts';
import { addReflection } from './reflection.ts';
import { clusterImplementation, registryImplementation } from './services.ts';
import { decodeMapsSparsely } from './sparse-maps.ts';
import { encodedOnce } from './watch-stream.ts';

decodeMapsSparsely(schema);

const batchMethods = new Set(['Heartbeats', 'HeartbeatStream']);

/** The registry's gRPC API. */
export interface GrpcApi {
  /**
   * @param address port 0 takes a free one
   * @returns the port. @throws Error when the address cannot be bound
   */
  listen(address: { readonly host: string; readonly port: number }): Promise<number>;
  /** Takes nothing new, waits for what is under way for `graceMs` and ends the rest. */
  close(graceMs?: number): Promise<void>;
}

/** `manifest.v1.Registry`, `Cluster` and `Admin`, `grpc.health.v1` and reflection, not listening yet. */
export function createGrpcServer(options: ApiOptions): GrpcApi {
  const limits = completeLimits(options.limits);
  const closing = new Closing();
  const context: CallContext = {
    ...options,
    limits,
    heldMemory: options.heldMemory ?? heldMemory,
    gate: new AdmissionGate(limits.requestsInFlight),
    calls: new SharedLimit(limits.grpcCalls),
    guard: writeGuard(options.authToken, options.heartbeatRejected),
    closing,
    connections: new Connections(limits.connections, 'gRPC', options.logger),
  };
  const messageLimit = (method: string) => (batchMethods.has(method) ? limits.heartbeatsBodyBytes : limits.bodyBytes);
  const server = new GrpcServer(checkArrival(context, messageLimit), context.heldMemory);
  // A message of 1 MiB has room for 500,000 empty heartbeats, which take 0.4 s to decode.
  const checkBatch = (bytes: Buffer) => checkBatchLength(countFields(bytes), limits.heartbeatsPerRequest);
  const tolerantService = (fullName: string) => tolerantMethods(fullName, messageLimit, checkBatch);
  server.addService(tolerantService(registryServiceName), registryImplementation(context));
  server.addService(tolerantService(clusterServiceName), clusterImplementation(context));
  server.addService(tolerantService(adminServiceName), adminImplementation(context));
  const health = new HealthService(options.cluster, options.logger);
  health.addTo(server);
  // Its descriptions take longer to make than everything else here, and few clients ask for them.
  server.addOnDemand('grpc.reflection', () => addReflection(server, context));
  const connections = new GrpcConnections((socket) => server.accept(socket), context.connections);

  return {
    async listen({ host, port }) {
      const bound = await connections.listen(host, port);
      await health.start();
      return bound;
    },
    async close(graceMs = 2_000) {
      health.stop();
      closing.abort();
      connections.close();
      await server.close(graceMs);
    },
  };
}

function tolerantMethods(
  fullName: string,
  messageLimit: (method: string) => number,
  checkBatch: (bytes: Buffer) => void,
): ServiceDefinition {
  const methods = Object.entries(serviceOf(fullName)).map(([name, method]) => {
    const isSentToMany = method.responseStream && !method.requestStream;
    const encoding = isSentToMany ? encodedOnce<unknown, object>(method) : takingEncoded(method);
    return [name, tolerant(encoding, messageLimit(name), batchMethods.has(name) ? checkBatch : undefined)];
  });
  return Object.fromEntries(methods);
}

/** Fields of a message, without those of the messages in it. @throws Error if it is not a message */
function countFields(bytes: Buffer): number {
  const reader = protobuf.Reader.create(bytes);
  let count = 0;
  for (; reader.pos < reader.len; count++) reader.skipType(reader.uint32() & 7);
  return count;
}
