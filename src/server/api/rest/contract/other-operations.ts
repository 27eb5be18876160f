import { operations } from '../../operations.ts';
import { type ApiEndpoint, json, responding } from './endpoint.ts';

/** This file declares the endpoints for monitoring, for operators, and for the description of the API. */

const ofOperations = {
  group: 'Operations',
  method: 'GET',
  prefixes: ['/v1'],
} as const satisfies Partial<ApiEndpoint>;

const adminOnly =
  'Requires the admin token, which is derived from the cluster secret, or a token with the right admin. Without a cluster secret, the request must come from the machine of the member, with the token for writes if there is one.';

const textOrJson = (status: 'alive' | 'ready' | 'not ready') =>
  ({
    'text/plain': { schema: 'Text', example: `${status}\n` },
    'application/json': { schema: 'Readiness', example: { status } },
  }) as const;

export const getHealth = {
  ...ofOperations,
  id: 'getHealth',
  operation: operations.health,
  isFrequent: true,
  path: '/health',
  summary: 'Get the health of a member',
  description: 'Also responds when the member is overloaded.',
  responses: {
    200: { description: 'The member is healthy.', headers: ['Cache-Control'], content: json('HealthReport') },
    503: {
      description: 'The member is unhealthy.',
      headers: ['Cache-Control', 'Retry-After'],
      content: json('UnhealthyReport'),
    },
  },
} as const satisfies ApiEndpoint;

export const getLiveness = {
  ...ofOperations,
  id: 'getLiveness',
  operation: operations.describe,
  path: '/livez',
  prefixes: ['/v1', ''],
  summary: 'Check that the process runs',
  description: 'Returns text, or JSON if the request accepts it.',
  responses: { 200: { description: 'The process runs.', headers: ['Cache-Control'], content: textOrJson('alive') } },
} as const satisfies ApiEndpoint;

export const getReadiness = {
  ...ofOperations,
  id: 'getReadiness',
  operation: operations.readiness,
  path: '/readyz',
  prefixes: ['/v1', ''],
  summary: 'Check that a member is ready',
  description: 'Returns text, or JSON if the request accepts it.',
  responses: {
    200: { description: 'The member is ready.', headers: ['Cache-Control'], content: textOrJson('ready') },
    503: {
      description: 'The member is not ready.',
      headers: ['Cache-Control', 'Retry-After'],
      content: textOrJson('not ready'),
    },
  },
} as const satisfies ApiEndpoint;

export const getCluster = {
  ...ofOperations,
  id: 'getCluster',
  operation: operations.status,
  isFrequent: true,
  path: '/cluster',
  summary: 'Get the members of the cluster',
  description: 'Returns the leader, and how far each member has applied the log.',
  query: ['hash'],
  responses: responding('The cluster.', 'ClusterStatus'),
  errors: ['service_unavailable'],
} as const satisfies ApiEndpoint;

export const getWatchers = {
  ...ofOperations,
  id: 'getWatchers',
  operation: operations.watchers,
  path: '/services/{name}/watchers',
  summary: 'List the clients that watch a service',
  description:
    'Returns the open watches and long polls of the member that responds, oldest first. To see all watchers, ask each member. Watches of all services are included. So are watches with filters such as tag, because any instance could get that tag later.',
  responses: responding('The watchers.', 'Watchers'),
} as const satisfies ApiEndpoint;

export const getFigures = {
  ...ofOperations,
  id: 'getFigures',
  operation: operations.figures,
  path: '/cluster/figures',
  summary: 'Get the load of the members over time',
  description: 'Returns one value a second for the last two minutes, for charts.',
  responses: responding('The figures.', 'FigureHistory'),
} as const satisfies ApiEndpoint;

export const getMetrics = {
  ...ofOperations,
  id: 'getMetrics',
  operation: operations.metrics,
  path: '/metrics',
  prefixes: ['/v1', ''],
  summary: 'Get the metrics of a member',
  description: 'Uses the text format of Prometheus.',
  responses: {
    200: {
      description: 'The metrics.',
      headers: ['Cache-Control'],
      content: { 'text/plain': { schema: 'Text', example: 'manifest_services_total{status="up"} 2\n' } },
    },
  },
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const getServiceMetrics = {
  ...ofOperations,
  id: 'getServiceMetrics',
  operation: operations.serviceMetrics,
  path: '/metrics/services',
  summary: 'Get the metrics of all services and nodes',
  description:
    'Uses the text format of Prometheus. A member responds from its own state, also without a leader. A gateway responds with 404.',
  responses: {
    200: {
      description: 'The metrics.',
      headers: ['Cache-Control'],
      content: {
        'text/plain': {
          schema: 'Text',
          example: 'manifest_service_instances{service="billing",environment="production",state="serving"} 2\n',
        },
      },
    },
  },
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const getSnapshot = {
  ...ofOperations,
  id: 'getSnapshot',
  operation: operations.backUp,
  path: '/snapshot',
  summary: 'Back up the registry',
  description:
    'Returns a backup of the whole state at one revision. Use `chora-manifest snapshot save`, which also checks the file. ' +
    'Requires the right backup or admin.',
  responses: {
    200: {
      description: 'The backup.',
      headers: ['Cache-Control'],
      content: { 'application/octet-stream': { schema: 'Text' } },
    },
  },
  errors: ['not_found', 'service_unavailable'],
} as const satisfies ApiEndpoint;

export const removeMember = {
  ...ofOperations,
  id: 'removeMember',
  operation: operations.removeMember,
  method: 'DELETE',
  path: '/cluster/members/{member}',
  summary: 'Remove a member from the cluster',
  description:
    'Responds when the cluster no longer needs the removed member, so that you can stop it. Use `chora-manifest member remove`. ' +
    adminOnly,
  responses: { 204: { description: 'The member has left the cluster.', headers: ['Cache-Control'] } },
  errors: ['validation_error', 'not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const moveLeadership = {
  ...ofOperations,
  id: 'moveLeadership',
  operation: operations.moveLeadership,
  method: 'PUT',
  path: '/cluster/leader/{member}',
  summary: 'Let another member lead',
  description: `Use \`chora-manifest member transfer-leader\`, for example before maintenance of the leader. ${adminOnly}`,
  responses: { 204: { description: 'The member is now the leader.', headers: ['Cache-Control'] } },
  errors: ['not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const inviteMember = {
  ...ofOperations,
  id: 'inviteMember',
  operation: operations.invite,
  method: 'POST',
  path: '/cluster/invitations',
  summary: 'Invite a new member',
  description:
    'Returns the arguments of `chora-manifest join`. The invitation works once, and ends with the token that created it. Use `chora-manifest member invite` or ' +
    `\`chora-manifest member replace\`. ${adminOnly}`,
  body: { schema: 'InvitationRequest', required: true, example: { valid_seconds: 600 } },
  responses: { 201: { description: 'The invitation.', headers: ['Cache-Control'], content: json('Invitation') } },
  errors: ['invalid_parameter', 'not_found', 'service_unavailable'],
} as const satisfies ApiEndpoint;

export const listInvitations = {
  ...ofOperations,
  id: 'listInvitations',
  operation: operations.invitations,
  path: '/cluster/invitations',
  summary: 'List the open invitations of this member',
  description:
    'Each member knows only the invitations that it has issued. `chora-manifest member invitations` asks all members. ' +
    adminOnly,
  responses: responding('The invitations.', 'Invitations'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const revokeInvitation = {
  ...ofOperations,
  id: 'revokeInvitation',
  operation: operations.revokeInvitation,
  method: 'DELETE',
  path: '/cluster/invitations/{invitation}',
  summary: 'Revoke an invitation',
  description: `Send the request to the member that issued the invitation, or use \`chora-manifest member revoke\`. ${adminOnly}`,
  responses: { 204: { description: 'The invitation can no longer be used.', headers: ['Cache-Control'] } },
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const drainMember = {
  ...ofOperations,
  id: 'drainMember',
  operation: operations.drainMember,
  method: 'PUT',
  path: '/cluster/drained/{member}',
  summary: 'Drain a member',
  description:
    'The member hands the leadership over, and reports that it is not ready until it restarts. It still votes and serves ' +
    'requests. It refuses if the cluster needs it because other members are drained. ' +
    `Send the request to this member itself, or use \`chora-manifest member drain\`. ${adminOnly}`,
  responses: { 204: { description: 'The member is drained.', headers: ['Cache-Control'] } },
  errors: ['validation_error', 'not_found', 'outcome_unknown', 'service_unavailable'],
} as const satisfies ApiEndpoint;

export const undrainMember = {
  ...drainMember,
  id: 'undrainMember',
  operation: operations.undrainMember,
  method: 'DELETE',
  summary: 'End the draining of a member',
  description: `Send the request to this member itself, or use \`chora-manifest member drain --undo\`. ${adminOnly}`,
  responses: { 204: { description: 'The member is not drained.', headers: ['Cache-Control'] } },
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

const notModified = 'Not modified: the response that If-None-Match names is still current.';

export const getDescription = {
  ...ofOperations,
  id: 'getDescription',
  operation: operations.describe,
  path: '/openapi.json',
  summary: 'Get the OpenAPI document',
  description: 'Use this OpenAPI 3.1 document to generate clients.',
  headers: ['If-None-Match'],
  responses: {
    200: { description: 'The document.', headers: ['ETag', 'Cache-Control'], content: json('Description') },
    304: { description: notModified, headers: ['ETag', 'Cache-Control'] },
  },
} as const satisfies ApiEndpoint;

const pageHeaders = [
  'ETag',
  'Cache-Control',
  'Content-Security-Policy',
  'X-Content-Type-Options',
  'Referrer-Policy',
] as const;

export const getDocs = {
  ...getDescription,
  id: 'getDocs',
  path: '/docs',
  prefixes: [''],
  summary: 'Get the API reference',
  description: 'Returns this page.',
  responses: {
    200: {
      description: 'The page.',
      headers: pageHeaders,
      content: { 'text/html': { schema: 'Text' } },
    },
    304: { description: notModified, headers: pageHeaders },
  },
} as const satisfies ApiEndpoint;
