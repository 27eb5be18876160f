import { RegistryError } from '../../../shared/replicated/errors.ts';
import { checkBatchLength, type HeartbeatBatch } from '../heartbeats.ts';
import {
  parseTarget,
  pathParameter,
  refuseConditions,
  refuseOtherParameters,
  wantsRepresentation,
  withBody,
} from '../http/requests.ts';
import type { RestReply, RestRequest, Route } from '../http/route.ts';
import type { Services } from '../operation-context.ts';
import { operations } from '../operations.ts';
import type { ApiEndpoint } from './contract/endpoint.ts';
import {
  deregisterInstance,
  expectInstances,
  heartbeat,
  heartbeatInstance,
  heartbeats,
  registerInstance,
  reportCalls,
  resign,
  setMaintenance,
  setNodeMaintenance,
  updateInstance,
} from './contract/write-operations.ts';

export function writeRoutes({ registry, limits }: Services): Route[] {
  const row = (endpoint: ApiEndpoint, handle: Route['handle'], bodyBytes = limits.bodyBytes): Route => ({
    endpoint,
    bodyBytes,
    handle(request, reply) {
      // Unknown parameters are refused. A misspelled `lease_id` would otherwise let the write skip the check of its
      // lease.
      refuseOtherParameters(request, endpoint.query ?? []);
      refuseConditions(request);
      return handle(request, reply);
    },
  });
  const renew = async (request: RestRequest, reply: RestReply, target: unknown) => {
    const result = await request.call.run(operations.heartbeat, target);
    // A leader gets the body without asking for it, because only this response tells it that it may act.
    if (result.leader_token !== undefined && !wantsRepresentation(request)) reply.send(result);
    else acknowledge(request, reply, result);
  };

  return [
    row(registerInstance, async ({ call, body }, reply) => {
      const { result: registered, warnings } = await call.run(operations.register, body);
      const { created, ...result } = registered;
      reply.header('x-manifest-index', result.revision);
      if (created) reply.header('location', `/v1/services/${result.name}/${result.id}`);
      reply.status(created ? 201 : 200).send(warnings.length > 0 ? { ...result, warnings } : result);
    }),
    row(updateInstance, async (request, reply) => {
      const { instance, warnings } = await request.call.run(operations.update, parseTarget(request));
      reply
        .header('x-manifest-index', instance.revision)
        .send(warnings.length > 0 ? { ...instance, warnings } : instance);
    }),
    row(setMaintenance, async (request, reply) => {
      const result = await request.call.run(operations.setMaintenance, parseTarget(request));
      reply.header('x-manifest-index', result.revision).send(result);
    }),
    row(setNodeMaintenance, async (request, reply) => {
      const update = withBody({ node: pathParameter(request, 'node') }, request);
      const result = await request.call.run(operations.setNodeMaintenance, update);
      reply.header('x-manifest-index', result.revision).send(result);
    }),
    row(expectInstances, async (request, reply) => {
      reply.send(
        await request.call.run(operations.expect, withBody({ name: pathParameter(request, 'name') }, request)),
      );
    }),
    row(reportCalls, async ({ call, body }, reply) => {
      // The member checks the token against its own state, so that a report needs no leader.
      await call.run(operations.reportCalls, body, { consistency: 'stale' });
      reply.status(204).send();
    }),
    row(resign, async (request, reply) => {
      reply.send(await request.call.run(operations.resign, parseTarget(request)));
    }),
    row(heartbeatInstance, (request, reply) => renew(request, reply, parseTarget(request))),
    row(heartbeat, (request, reply) => renew(request, reply, request.body)),
    row(
      heartbeats,
      async ({ call, body }, reply) => {
        reply.send(await call.run(operations.heartbeats, parseBatch(body, limits.heartbeatsPerRequest)));
      },
      limits.heartbeatsBodyBytes,
    ),
    row(deregisterInstance, async (request, reply) => {
      const result = await request.call.run(operations.deregister, parseTarget(request));
      // The revision includes the deregistration, so a client that starts a watch from it does not receive its own
      // change.
      reply.header('x-manifest-index', registry.position?.().revision ?? 0);
      acknowledge(request, reply, result);
    }),
  ];
}

function acknowledge(request: RestRequest, reply: RestReply, result: object): void {
  if (wantsRepresentation(request)) reply.header('preference-applied', 'return=representation').send(result);
  else reply.status(204).send();
}

/** @throws RegistryError `validation_error` or `payload_too_large` */
function parseBatch(body: unknown, maxInstances: number): HeartbeatBatch {
  const instances =
    typeof body === 'object' && body !== null && 'instances' in body && Object.keys(body).length === 1
      ? body.instances
      : undefined;
  if (!Array.isArray(instances)) {
    throw new RegistryError(
      'validation_error',
      'The request body must be like {"instances": [{"name": "billing", "id": "billing-1"}]}, without other fields.',
      { field: 'instances' },
    );
  }
  checkBatchLength(instances.length, maxInstances);
  return { instances };
}
