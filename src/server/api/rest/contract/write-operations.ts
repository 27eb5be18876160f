import { operations } from '../../operations.ts';
import { type ApiEndpoint, json, type SuccessfulResponse } from './endpoint.ts';

/** This file declares the endpoints that change the registry. */

const acknowledged = (description: string, schema: 'HeartbeatResult' | 'DeregistrationResult') =>
  ({
    200: {
      description: `${description} Sent instead of 204 for Prefer: return=representation.`,
      headers: ['Preference-Applied'],
      content: json(schema),
    },
    204: { description },
  }) as const satisfies Readonly<Record<number, SuccessfulResponse>>;

export const registerInstance = {
  id: 'registerInstance',
  operation: operations.register,
  isFrequent: true,
  group: 'Instances',
  method: 'POST',
  path: '/services',
  prefixes: ['/v1', ''],
  summary: 'Register an instance',
  description:
    'Lists the instance and creates a lease, which you renew with heartbeats. If the name and id are already registered, the request replaces the registration and creates a new lease. The previous lease becomes invalid.',
  headers: ['Idempotency-Key'],
  body: {
    schema: 'Registration',
    required: true,
    example: {
      name: 'billing',
      id: 'billing-1',
      version: '2.1.0',
      interfaces: { REST: 'http://10.0.0.7:9000' },
      metadata: { tags: ['core'], environment: 'production' },
    },
  },
  responses: {
    200: {
      description: 'Re-registered. The previous lease is invalid.',
      content: json('RegistrationResult'),
    },
    201: {
      description: 'Registered.',
      headers: ['Location'],
      content: json('RegistrationResult'),
    },
  },
  errors: [
    'validation_error',
    'invalid_version',
    'lease_mismatch',
    'source_conflict',
    'dependency_not_found',
    'rate_limit_exceeded',
  ],
} as const satisfies ApiEndpoint;

export const updateInstance = {
  id: 'updateInstance',
  operation: operations.update,
  group: 'Instances',
  method: 'PATCH',
  path: '/services/{name}/{id}',
  prefixes: ['/v1', ''],
  summary: 'Update an instance',
  description:
    'Changes the version, interfaces or metadata of an instance, which keeps its lease. The body is a JSON merge patch (RFC 7396): null removes an interface or a key of the metadata. To change ttl, register the instance again.',
  query: ['lease_id'],
  headers: ['Idempotency-Key'],
  body: {
    schema: 'InstanceUpdate',
    required: true,
    example: { version: '2.1.1', metadata: { tags: ['core', 'canary'] } },
  },
  responses: {
    200: { description: 'The updated instance.', content: json('UpdatedInstance') },
  },
  errors: [
    'service_not_found',
    'lease_mismatch',
    'source_conflict',
    'service_gone',
    'invalid_version',
    'dependency_not_found',
    'rate_limit_exceeded',
  ],
} as const satisfies ApiEndpoint;

export const setMaintenance = {
  id: 'setMaintenance',
  operation: operations.setMaintenance,
  group: 'Instances',
  method: 'PATCH',
  path: '/services/{name}/{id}/maintenance',
  prefixes: ['/v1'],
  summary: 'Drain an instance, or change its weight',
  description:
    'Lets an operator steer traffic. Clients that pick one instance of a service avoid a draining instance while another one is up, and choose among the others in proportion to their weights. The values stay when the instance registers again, and end when it is deregistered, except for the drain of a restart. After an expiry, only the same process gets them back. Fields that you omit do not change. Unless force is true, a drain is refused if it would leave fewer instances than min_up in the request or in the metadata of the service.',
  headers: ['Idempotency-Key'],
  body: { schema: 'Maintenance', required: true, example: { draining: true } },
  responses: {
    200: {
      description: 'The draining state and the weight of the instance.',
      content: json('MaintenanceResult'),
    },
  },
  errors: ['service_not_found', 'too_few_instances'],
} as const satisfies ApiEndpoint;

export const setNodeMaintenance = {
  id: 'setNodeMaintenance',
  operation: operations.setNodeMaintenance,
  group: 'Instances',
  method: 'PATCH',
  path: '/nodes/{node}/maintenance',
  prefixes: ['/v1'],
  summary: 'Drain all instances of a node',
  description:
    'Drains all instances that the host agent of the node has registered, or ends their drains. If one of the services would keep fewer instances than its minimum, no instance is drained, unless force is true. The caller needs the right to write each of the services.',
  headers: ['Idempotency-Key'],
  body: { schema: 'NodeMaintenance', required: true, example: { draining: true } },
  responses: {
    200: { description: 'The instances of the node.', content: json('NodeMaintenanceResult') },
  },
  errors: ['service_not_found', 'too_few_instances'],
} as const satisfies ApiEndpoint;

export const expectInstances = {
  id: 'expectInstances',
  operation: operations.expect,
  group: 'Instances',
  method: 'PUT',
  path: '/expectations/{name}',
  prefixes: ['/v1'],
  summary: 'State how many instances should serve',
  description:
    'Sets the usual number of instances of a service in one environment, which ends the alarm for instances beyond that number. The count 0 retires the service, and releases the name that production or a preview keeps after an outage. A preview accepts only the count 0. No instance changes. The caller needs the right to write the service in that environment.',
  headers: ['Idempotency-Key'],
  body: { schema: 'Expectation', required: true, example: { count: 2 } },
  responses: { 200: { description: 'The number is set.', content: json('ExpectationResult') } },
  errors: ['service_not_found'],
} as const satisfies ApiEndpoint;

export const reportCalls = {
  id: 'reportCalls',
  operation: operations.reportCalls,
  group: 'Instances',
  method: 'POST',
  path: '/call-reports',
  prefixes: ['/v1'],
  summary: 'Report failed calls',
  description:
    "Tells the registry which instances have failed a caller. A report never changes the status or the traffic of an instance. It needs the right to write the caller's service. The member ignores instances that it does not know, or that the caller's environment does not reach.",
  body: {
    schema: 'CallReport',
    required: true,
    example: {
      caller: { name: 'billing', id: 'billing-1' },
      instances: [{ name: 'ledger', id: 'ledger-1', lease_id: 7, calls: 41, failures: 41, failure: '503' }],
    },
  },
  responses: { 204: { description: 'The member has received the report.' } },
} as const satisfies ApiEndpoint;

export const resign = {
  id: 'resign',
  operation: operations.resign,
  group: 'Instances',
  method: 'POST',
  path: '/services/{name}/{id}/resign',
  prefixes: ['/v1', ''],
  summary: 'Step down as the leader',
  description:
    'Ends a leadership in favour of another candidate. If no other candidate can lead, the same instance is elected again, with a new token. After a leader with confirms_handover, the next one is elected only when a request with stopped: true confirms that its work has stopped, or after unhealthy_after. The former leader can confirm even if it is no longer registered, and may then send its lease_id in place of the token. An outdated token changes nothing.',
  headers: ['Idempotency-Key'],
  body: { schema: 'Resignation', required: true, example: { leader_token: 8 } },
  responses: {
    200: {
      description: 'Whether the request has ended a leadership or a handover.',
      content: json('ResignationResult'),
    },
  },
} as const satisfies ApiEndpoint;

export const heartbeatInstance = {
  id: 'heartbeatInstance',
  operation: operations.heartbeat,
  isFrequent: true,
  group: 'Instances',
  method: 'PUT',
  path: '/services/{name}/{id}/heartbeat',
  prefixes: ['/v1', ''],
  summary: 'Send a heartbeat',
  description:
    'Renews the lease of an instance. Without heartbeats the instance becomes unhealthy, and is later removed. The leader of a service always gets the status 200, and its leader_token in the body.',
  query: ['lease_id'],
  headers: ['Prefer'],
  body: { schema: 'Lease', required: false, example: { lease_id: 7 } },
  responses: acknowledged('The lease is renewed.', 'HeartbeatResult'),
  errors: ['service_not_found', 'lease_mismatch', 'source_conflict', 'service_gone'],
} as const satisfies ApiEndpoint;

export const heartbeat = {
  ...heartbeatInstance,
  id: 'heartbeat',
  path: '/heartbeat',
  summary: 'Send a heartbeat (instance in the body)',
  query: [],
  body: { schema: 'HeartbeatTarget', required: true, example: { name: 'billing', id: 'billing-1' } },
} as const satisfies ApiEndpoint;

export const heartbeats = {
  id: 'heartbeats',
  operation: operations.heartbeats,
  isFrequent: true,
  group: 'Instances',
  method: 'POST',
  path: '/heartbeats',
  prefixes: ['/v1'],
  summary: 'Send many heartbeats',
  description:
    'Renews up to 5,000 leases. If some of them cannot be renewed, the others still are. An entry that does not match its schema does not fail the request either: the response lists it in failed, with validation_error.',
  body: {
    schema: 'HeartbeatBatch',
    required: true,
    example: { instances: [{ name: 'billing', id: 'billing-1' }] },
  },
  responses: {
    200: { description: 'The number of renewed leases, and the failures.', content: json('HeartbeatsResult') },
  },
} as const satisfies ApiEndpoint;

export const deregisterInstance = {
  id: 'deregisterInstance',
  operation: operations.deregister,
  isFrequent: true,
  group: 'Instances',
  method: 'DELETE',
  path: '/services/{name}/{id}',
  prefixes: ['/v1', ''],
  summary: 'Deregister an instance',
  description: 'Removes the instance from the list immediately. Later heartbeats for it fail with 410.',
  query: ['lease_id', 'reason'],
  headers: ['Idempotency-Key', 'Prefer'],
  body: { schema: 'Lease', required: false, example: { lease_id: 7 } },
  responses: acknowledged('The instance is no longer registered.', 'DeregistrationResult'),
  errors: ['service_not_found', 'lease_mismatch', 'source_conflict'],
} as const satisfies ApiEndpoint;
