import type { InstanceUpdate, RegistrationBody } from '../../model/records.ts';
import { clientOf } from '../admission/client-address.ts';
import type { ApiLimits, ApiOptions } from '../api-options.ts';
import { parseHeartbeatBatch } from '../heartbeat-batch.ts';
import { countHeartbeats } from '../heartbeat-counting.ts';
import {
  callOptions,
  refuseConditions,
  refuseOtherParameters,
  targetOf,
  wantsRepresentation,
} from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import { warningsFor, warningsForUpdate } from '../registration-warnings.ts';
import {
  deregisterInstance,
  heartbeat,
  heartbeatInstance,
  heartbeats,
  registerInstance,
  setMaintenance,
  updateInstance,
} from './contract/write-operations.ts';

export function writeRoutes(options: ApiOptions, limits: ApiLimits): Route[] {
  const { registry, passTokenOn } = options;
  const leases = countHeartbeats(registry, options.metrics);
  const callOf = (request: RestRequest) => callOptions(request, passTokenOn);
  const renew = async (request: RestRequest, reply: RestReply, target: unknown) =>
    acknowledge(request, reply, await leases.heartbeat(target, callOf(request)));
  const { bodyBytes } = limits;

  const routes: Route[] = [
    {
      operation: registerInstance,
      bodyBytes,
      admission: 'other',
      async handle(request, reply) {
        const { created, ...result } = await registry.register(request.body, callOf(request));
        reply.header('x-manifest-index', result.revision);
        if (created) reply.header('location', `/v1/services/${result.name}/${result.id}`);
        const warnings = warningsFor(request.body as RegistrationBody, clientOf(request.ip));
        return reply.status(created ? 201 : 200).send(warnings.length > 0 ? { ...result, warnings } : result);
      },
    },
    {
      operation: updateInstance,
      bodyBytes,
      admission: 'other',
      async handle(request, reply) {
        const record = await registry.update(targetOf(request), callOf(request));
        const warnings = warningsForUpdate((request.body ?? {}) as InstanceUpdate, clientOf(request.ip));
        return reply
          .header('x-manifest-index', record.revision)
          .send(warnings.length > 0 ? { ...record, warnings } : record);
      },
    },
    {
      operation: setMaintenance,
      bodyBytes,
      admission: 'other',
      async handle(request, reply) {
        const result = await registry.setMaintenance(targetOf(request), callOf(request));
        return reply.header('x-manifest-index', result.revision).send(result);
      },
    },
    {
      operation: heartbeatInstance,
      bodyBytes,
      admission: 'heartbeat',
      handle: (request, reply) => renew(request, reply, targetOf(request)),
    },
    {
      operation: heartbeat,
      bodyBytes,
      admission: 'heartbeat',
      handle: (request, reply) => renew(request, reply, request.body),
    },
    {
      operation: heartbeats,
      admission: 'heartbeat',
      bodyBytes: limits.heartbeatsBodyBytes,
      async handle(request, reply) {
        const call = callOf(request);
        const instances = parseHeartbeatBatch(request.body, limits.heartbeatsPerRequest);
        return reply.send(await leases.heartbeats(instances, call));
      },
    },
    {
      operation: deregisterInstance,
      bodyBytes,
      admission: 'other',
      async handle(request, reply) {
        const call = callOf(request);
        const result = await registry.deregister(targetOf(request), call);
        // A client that watches from here does not receive its own change.
        reply.header('x-manifest-index', registry.position?.().revision ?? 0);
        return acknowledge(request, reply, result);
      },
    },
  ];
  // A misspelled parameter must not turn a fenced request into one without a fence.
  return routes.map((route) => ({
    ...route,
    async handle(request, reply) {
      refuseOtherParameters(request, route.operation.query ?? []);
      refuseConditions(request);
      return route.handle(request, reply);
    },
  }));
}

function acknowledge(request: RestRequest, reply: RestReply, result: object): RestReply {
  if (!wantsRepresentation(request)) return reply.status(204).send();
  return reply.header('preference-applied', 'return=representation').send(result);
}
