import type { ServiceDefinition } from '@grpc/grpc-js';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { operations } from '../operations.ts';
import type { Pipeline } from '../pipeline.ts';
import { type DiscoveryRequest, XdsMessages } from '../xds/messages.ts';
import { XdsProblemLog } from '../xds/reports.ts';
import { serveXds, type XdsTransport } from '../xds/stream.ts';
import { type Exchange, methodsOf } from './calls.ts';
import type { Methods } from './protocol/grpc-server.ts';

export const xdsPackage = 'envoy.service.discovery.v3';

/** A request has room for 1,000 names with 100 characters each, and for a token. */
const requestBytes = 128 * 1024;

/** Returns the method through which stock gRPC clients find services. `src/server/api/xds` implements the protocol. */
export function xdsMethods(pipeline: Pipeline): Methods {
  const { logger, metrics, compat, xdsClientRejected: rejected } = pipeline.services;
  const datacenter = compat?.datacenter ?? '';
  const shared = { messages: new XdsMessages(), reports: new XdsProblemLog(logger), metrics, datacenter, rejected };
  const service: ServiceDefinition = {
    StreamAggregatedResources: {
      path: `/${xdsPackage}.AggregatedDiscoveryService/StreamAggregatedResources`,
      requestStream: true,
      responseStream: true,
      requestDeserialize: (bytes) => shared.messages.request(bytes),
    } as ServiceDefinition[string],
  };
  // The call is admitted without a right, because the token can be in the first request. `serveXds` checks the right.
  const translation = {
    operation: operations.describe,
    serve: (exchange: Exchange) =>
      serveXds(createTransport(exchange), shared).catch((error: unknown) => {
        // A stock client would repeat its request on the same connection for ever, although other members have room.
        // A call that its client has cancelled ends with such an error too.
        if (isRefusal(error) && !exchange.stream.isEnded) exchange.stream.client.sendAway();
        throw error;
      }),
  };
  return methodsOf(pipeline, service, { StreamAggregatedResources: translation }, requestBytes, 'xds.');
}

/** Returns whether the member cannot serve the client for now, for example because it has no room for the stream. */
const isRefusal = (error: unknown): boolean => error instanceof RegistryError && error.retryAfterSeconds !== undefined;

function createTransport(exchange: Exchange): XdsTransport {
  const { call, stream } = exchange;
  const decode = (message: Buffer) => exchange.decodeOrError<DiscoveryRequest>(message);
  return {
    call,
    async receive() {
      const [request = null] = await stream.next(decode);
      if (request instanceof Error) throw request;
      return request;
    },
    send: (parts) => stream.sendParts(parts),
  };
}
