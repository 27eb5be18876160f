import type { MethodDefinition, ServiceDefinition } from '@grpc/grpc-js';
import { codecOf, type PlainCodec } from './plain-messages.ts';
import { schema } from './schema.ts';

schema.resolveAll();

export const registryServiceName = 'manifest.v1.Registry';
export const clusterServiceName = 'manifest.v1.Cluster';
export const adminServiceName = 'manifest.v1.Admin';
export const gatewayServiceName = 'manifest.v1.Gateway';

/** @throws Error if the public proto files do not define the service */
export function serviceOf(fullName: string): ServiceDefinition {
  const methods = schema.lookupService(fullName).methodsArray.map(({ name }) => [name, findMethod(fullName, name)]);
  return Object.fromEntries(methods);
}

/**
 * Returns the definition of a gRPC method. The type arguments are not checked against the schema.
 * @throws Error if the public proto files do not define the method
 */
export function findMethod<Request, Response>(service: string, name: string): MethodDefinition<Request, Response> {
  const method = schema.lookupService(service).methods[name];
  if (!method?.resolvedRequestType || !method.resolvedResponseType)
    throw new Error(`${service} has no method ${name}.`);
  const request = codecOf<Request>(method.resolvedRequestType);
  const response = codecOf<Response>(method.resolvedResponseType);
  return {
    path: `/${service}/${name}`,
    requestStream: method.requestStream === true,
    responseStream: method.responseStream === true,
    requestSerialize: request.serialize,
    requestDeserialize: request.deserialize,
    responseSerialize: response.serialize,
    responseDeserialize: response.deserialize,
  };
}

/** Returns the codec of a message type. The type argument is not checked against the schema. */
export function messageOf<T>(fullName: string): PlainCodec<T> {
  return codecOf(schema.lookupType(fullName));
}
