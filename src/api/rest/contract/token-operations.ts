import { operations } from '../../operations.ts';
import { type Endpoint, json } from './endpoint.ts';

const ofTokens = { group: 'Tokens', method: 'GET', prefixes: ['/v1'] } as const satisfies Partial<Endpoint>;

const adminOnly = 'Requires the right admin.';

export const whoAmI = {
  ...ofTokens,
  id: 'whoAmI',
  operation: operations.whoAmI,
  path: '/whoami',
  summary: 'Check a token',
  description: 'Returns the identity and the rights that the token of the request has.',
  responses: { 200: { description: 'The caller.', headers: ['Cache-Control'], content: json('Identity') } },
  errors: ['not_found', 'service_unavailable'],
} as const satisfies Endpoint;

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
} as const satisfies Endpoint;

export const listTokens = {
  ...ofTokens,
  id: 'listTokens',
  operation: operations.tokens,
  path: '/tokens',
  summary: 'List the tokens',
  description: `Returns the rights and the last use of each token, but not its secret. ${adminOnly}`,
  responses: { 200: { description: 'The tokens.', headers: ['Cache-Control'], content: json('Tokens') } },
  errors: ['not_found'],
} as const satisfies Endpoint;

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
} as const satisfies Endpoint;

export const getTokenHistory = {
  ...ofTokens,
  id: 'getTokenHistory',
  operation: operations.tokenChanges,
  path: '/history/tokens',
  summary: 'List the changes of tokens',
  description: `Returns the latest 1,000 creations and deletions of tokens, and who made them. ${adminOnly}`,
  responses: { 200: { description: 'The changes.', headers: ['Cache-Control'], content: json('TokenHistory') } },
  errors: ['not_found'],
} as const satisfies Endpoint;

export const getAudit = {
  ...ofTokens,
  id: 'getAudit',
  operation: operations.audit,
  path: '/audit',
  summary: 'Read the audit',
  description: `Returns who ran or tried each admin operation, from which address and with which result. ${adminOnly}`,
  query: ['since', 'before', 'limit'],
  responses: { 200: { description: 'A page of the audit.', headers: ['Cache-Control'], content: json('Audit') } },
  errors: ['not_found'],
} as const satisfies Endpoint;
