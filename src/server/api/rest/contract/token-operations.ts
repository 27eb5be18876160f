import { operations } from '../../operations.ts';
import { type ApiEndpoint, json, responding } from './endpoint.ts';

const ofTokens = { group: 'Tokens', method: 'GET', prefixes: ['/v1'] } as const satisfies Partial<ApiEndpoint>;

const adminOnly = 'Requires the right admin.';

export const whoAmI = {
  ...ofTokens,
  id: 'whoAmI',
  operation: operations.whoAmI,
  path: '/whoami',
  summary: 'Check a token',
  description: 'Returns the identity and the rights that the token of the request has.',
  responses: responding('The caller.', 'Identity'),
  errors: ['not_found', 'service_unavailable'],
} as const satisfies ApiEndpoint;

export const createToken = {
  ...ofTokens,
  id: 'createToken',
  operation: operations.createToken,
  method: 'POST',
  path: '/tokens',
  summary: 'Create a token',
  description: `Only this response contains the secret of the token, so store it now. ${adminOnly}`,
  body: { schema: 'TokenRequest', required: true, example: { name: 'billing', write: ['billing-*'] } },
  responses: { 201: { description: 'The token.', headers: ['Cache-Control'], content: json('CreatedToken') } },
  errors: ['invalid_parameter', 'not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const listTokens = {
  ...ofTokens,
  id: 'listTokens',
  operation: operations.tokens,
  path: '/tokens',
  summary: 'List the tokens',
  description: `Returns the rights and the last use of each token, but not its secret. ${adminOnly}`,
  responses: responding('The tokens.', 'Tokens'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const updateToken = {
  ...ofTokens,
  id: 'updateToken',
  operation: operations.updateToken,
  method: 'PATCH',
  path: '/tokens/{token}',
  summary: 'Change the rights of a token',
  description: `The token keeps its secret and its expiry. Its watches and streams end with service_unavailable, so that clients open them again. ${adminOnly}`,
  body: { schema: 'TokenUpdate', required: true, example: { add_write: ['invoices'] } },
  responses: responding('The token.', 'Token'),
  errors: ['not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const deleteToken = {
  ...ofTokens,
  id: 'deleteToken',
  operation: operations.deleteToken,
  method: 'DELETE',
  path: '/tokens/{token}',
  summary: 'Delete a token',
  description: `Also ends the watches and streams that use the token. Instances that it registered stay listed while another token renews their leases. ${adminOnly}`,
  responses: { 204: { description: 'The token is deleted.', headers: ['Cache-Control'] } },
  errors: ['not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const getTokenHistory = {
  ...ofTokens,
  id: 'getTokenHistory',
  operation: operations.tokenChanges,
  path: '/history/tokens',
  summary: 'List the changes of tokens',
  description: `Returns the latest 1,000 creations, updates and deletions of tokens, and who made them. ${adminOnly}`,
  responses: responding('The changes.', 'TokenHistory'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const getAudit = {
  ...ofTokens,
  id: 'getAudit',
  operation: operations.audit,
  path: '/audit',
  summary: 'Read the audit',
  description: `Returns who ran or tried each admin operation, from which address and with which result. ${adminOnly}`,
  query: ['since', 'before', 'limit'],
  responses: responding('A page of the audit.', 'Audit'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const inviteNodes = {
  ...ofTokens,
  id: 'inviteNodes',
  operation: operations.inviteNodes,
  method: 'POST',
  path: '/node-invitations',
  summary: 'Invite hosts',
  description: `Each host that uses the invitation gets a token for its own node, with the given rights. ${adminOnly}`,
  body: { schema: 'NodeInvitationRequest', required: true, example: { nodes: 'db-*', write: ['pg'], uses: 3 } },
  responses: {
    201: { description: 'The invitation.', headers: ['Cache-Control'], content: json('CreatedNodeInvitation') },
  },
  errors: ['invalid_parameter', 'not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const listNodeInvitations = {
  ...ofTokens,
  id: 'listNodeInvitations',
  operation: operations.nodeInvitations,
  path: '/node-invitations',
  summary: 'List the invitations for hosts',
  description: `Returns the invitations that hosts can still use, without their secrets. ${adminOnly}`,
  responses: responding('The invitations.', 'NodeInvitations'),
  errors: ['not_found'],
} as const satisfies ApiEndpoint;

export const revokeNodeInvitation = {
  ...ofTokens,
  id: 'revokeNodeInvitation',
  operation: operations.revokeNodeInvitation,
  method: 'DELETE',
  path: '/node-invitations/{invitation}',
  summary: 'Revoke an invitation for hosts',
  description: `The hosts that have used the invitation keep their tokens. ${adminOnly}`,
  responses: { 204: { description: 'The invitation is revoked.', headers: ['Cache-Control'] } },
  errors: ['not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const getNodeInvitationCa = {
  ...ofTokens,
  id: 'getNodeInvitationCa',
  operation: operations.caOfInvitation,
  path: '/node-invitations/{invitation}/ca',
  summary: 'Get the CA of an invitation',
  description:
    'A host compares the SHA-256 hash of this text with the pin in its invitation, before it sends the secret.',
  responses: responding('The CA.', 'NodeInvitationCa'),
  errors: ['not_found', 'service_unavailable'],
} as const satisfies ApiEndpoint;

export const enrolNode = {
  ...ofTokens,
  id: 'enrolNode',
  operation: operations.enrolNode,
  method: 'POST',
  path: '/enrolments',
  summary: 'Enrol a host',
  description:
    'Uses an invitation to create the token of a new node. Repeating the request succeeds, and takes no further use.',
  body: {
    schema: 'EnrolmentRequest',
    required: true,
    example: { secret: '5e'.repeat(20), node: 'db-1', token_hash: '9f'.repeat(32) },
  },
  responses: responding('The host is enrolled.', 'Enrolment'),
  errors: ['unauthorized', 'forbidden', 'service_unavailable', 'not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;

export const removeNode = {
  ...ofTokens,
  id: 'removeNode',
  operation: operations.removeNode,
  method: 'DELETE',
  path: '/nodes/{node}',
  summary: 'Remove a dead node',
  description: `Removes a node whose agent is silent or has left, with its instances and its tokens. ${adminOnly}`,
  responses: responding('The node is removed.', 'RemovedNode'),
  errors: ['validation_error', 'not_found', 'outcome_unknown'],
} as const satisfies ApiEndpoint;
