import type { ServiceDefinition } from '@grpc/grpc-js';
import { service as healthService } from 'grpc-health-check';
import { pino } from 'pino';
import type { Translations } from '../../../src/server/api/grpc/calls.ts';
import { HealthService } from '../../../src/server/api/grpc/health-service.ts';
import { reflectionServices } from '../../../src/server/api/grpc/reflection.ts';
import { ownServices } from '../../../src/server/api/grpc/server.ts';
import type { Operation } from '../../../src/server/api/operations.ts';
import { Pipeline } from '../../../src/server/api/pipeline.ts';
import type { ApiEndpoint } from '../../../src/server/api/rest/contract/endpoint.ts';
import * as lockEndpoints from '../../../src/server/api/rest/contract/lock-operations.ts';
import * as otherEndpoints from '../../../src/server/api/rest/contract/other-operations.ts';
import * as readEndpoints from '../../../src/server/api/rest/contract/read-operations.ts';
import * as sourceEndpoints from '../../../src/server/api/rest/contract/source-operations.ts';
import * as tokenEndpoints from '../../../src/server/api/rest/contract/token-operations.ts';
import * as writeEndpoints from '../../../src/server/api/rest/contract/write-operations.ts';
import { serviceOf } from '../../../src/shared/grpc-messages/protocol.ts';
import { validRegistration } from './bad-input-cases.ts';
import { FakeRegistry } from './fake-registry.ts';

export const endpoints: readonly ApiEndpoint[] = Object.values({
  ...writeEndpoints,
  ...readEndpoints,
  ...otherEndpoints,
  ...tokenEndpoints,
  ...lockEndpoints,
  ...sourceEndpoints,
});

const unused = { registry: new FakeRegistry(), cluster: new FakeRegistry(), logger: pino({ level: 'silent' }) };
const grpcServices: readonly (readonly [ServiceDefinition, Translations])[] = [
  ...Object.entries(ownServices(new Pipeline({ ...unused, authToken: null, passTokenOn: false }, 'gRPC'))).map(
    ([name, methods]) => [serviceOf(name), methods] as const,
  ),
  [healthService, new HealthService(unused.cluster, unused.logger).methods],
  ...reflectionServices(),
];
export const methods = grpcServices.flatMap(([service, translations]) =>
  Object.entries(service).map(([id, definition]) => ({
    ...definition,
    id,
    operation: translations[id]?.operation as Operation,
  })),
);

interface Target {
  readonly name: string;
  readonly id: string;
}

export const claimId = 'the-id-of-a-claim';

/** The path has no prefix. */
export function pathOf({ id, path }: ApiEndpoint, target: Target): string {
  return (
    path
      .replace('{name}', target.name)
      .replace('claims/{id}', `claims/${claimId}`)
      .replace(/\{\w+\}/, target.id) + ({ search: '?q=b', findCapabilities: '?task=b' }[id] ?? '')
  );
}

/** A valid request of a gRPC method. */
export function messageFor(method: string, target: Target): object {
  const messages: Readonly<Record<string, object>> = {
    Register: { ...validRegistration, ...target },
    SetMaintenance: { ...target, draining: true },
    SetGuardedMaintenance: { ...target, draining: true, min_up: 0 },
    SetNodeMaintenance: { node: target.id, draining: true },
    Expect: { name: target.name, count: 1 },
    ReportCalls: { caller: target, instances: [] },
    Resign: { ...target, leader_token: 8 },
    Update: { ...target, version: '2.0.0' },
    FindCapabilities: { task: 'b' },
    Search: { text: 'b' },
    GetServices: { lookups: [{ name: target.name }] },
    ExtendLeases: { leases: [target] },
    Watchers: { service: target.name },
    OpenSource: { name: target.name, kind: 'kubernetes', holder_id: claimId },
    ChangeSource: { name: target.name, lease_id: 1 },
    ServerReflectionInfo: { listServices: '*' },
  };
  return messages[method] ?? { ...target, claim_id: claimId, instances: [target] };
}
