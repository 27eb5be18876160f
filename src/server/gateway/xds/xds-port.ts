import type { ApiOptions } from '../../api/api-options.ts';
import { methodsOf } from '../../api/grpc/calls.ts';
import { GrpcConnections } from '../../api/grpc/listeners.ts';
import { GrpcServer } from '../../api/grpc/protocol/grpc-server.ts';
import { adviseAds } from '../../api/grpc/xds-advice.ts';
import { operations } from '../../api/operations.ts';
import { Pipeline } from '../../api/pipeline.ts';
import { forwardStream } from './forward-stream.ts';
import { MemberChoice, type MemberChoiceOptions } from './member-choice.ts';

export interface XdsPortOptions extends Omit<MemberChoiceOptions, 'logger'> {
  readonly host: string;
  /** Port 0 makes the system choose a free port. */
  readonly port: number;
}

export interface XdsPort {
  readonly port: number;
  /** Ends all streams, and closes the connections to the clients and to the members. */
  close(): Promise<void>;
}

/** How long clients have to read the status that ends their streams when the gateway stops. */
const graceMs = 2_000;

const unchanged = (bytes: Buffer): Buffer => bytes;

const discoveryService = {
  StreamAggregatedResources: {
    path: '/envoy.service.discovery.v3.AggregatedDiscoveryService/StreamAggregatedResources',
    requestStream: true,
    responseStream: true,
    requestSerialize: unchanged,
    requestDeserialize: unchanged,
    responseSerialize: unchanged,
    responseDeserialize: unchanged,
  },
};

/**
 * Serves xDS at a gateway. Each stream counts as a watch in the gateway's limits, and a member checks its token.
 * @throws Error if the gateway cannot listen on the port
 */
export async function serveXdsPort(options: XdsPortOptions, api: ApiOptions): Promise<XdsPort> {
  const members = new MemberChoice({ ...options, logger: api.logger });
  const pipeline = new Pipeline(api, 'gRPC');
  const methods = methodsOf(
    pipeline,
    discoveryService,
    {
      StreamAggregatedResources: { operation: operations.watch, serve: (exchange) => forwardStream(exchange, members) },
    },
    pipeline.services.limits.bodyBytes,
    'xds.',
  );
  const server = new GrpcServer(pipeline.budget.held, methods);
  adviseAds(server);
  const connections = new GrpcConnections((socket) => server.accept(socket), pipeline);
  const close = async (): Promise<void> => {
    pipeline.close();
    connections.close();
    members.close();
    await server.close(graceMs);
  };
  try {
    return { port: await connections.listen(options.host, options.port), close };
  } catch (error) {
    await close();
    throw error;
  }
}
