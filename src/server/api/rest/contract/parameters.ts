import { z } from 'zod';
import { filterHelp } from '../../../../shared/model/queries/filter-help.ts';
import { defaultLimit } from '../../../../shared/model/queries/queries.ts';
import type { FilterParameter } from '../../../../shared/model/queries/query-parameters.ts';
import { querySchemas } from '../../../../shared/model/queries/query-schemas.ts';
import { nodeMaintenanceBody } from '../../../../shared/replicated/drains/node-request.ts';
import {
  instanceId,
  leaseId,
  reason,
  serviceName,
} from '../../../../shared/replicated/validation/registration-schemas.ts';
import { tokenName } from '../../../../shared/replicated/validation/token-request.ts';
import { fieldsSchema } from './record-fields.ts';

interface Described {
  readonly schema: z.ZodType;
  readonly description: string;
  readonly standard?: unknown;
  readonly required?: true;
}

export const pathParameters = {
  name: { schema: serviceName, description: 'Name of the service.', example: 'billing' },
  id: { schema: instanceId, description: 'Id of the instance.', example: 'billing-1' },
  node: { schema: nodeMaintenanceBody.shape.node, description: 'Name of the node.', example: 'db-1' },
  invitation: { schema: instanceId, description: 'Id of the invitation.', example: '5f0c2a9e71b4' },
  member: { schema: instanceId, description: 'Name of the member.', example: 'node-3' },
  token: { schema: tokenName, description: 'Name of the token.', example: 'billing' },
} as const;

const filters = Object.fromEntries(
  Object.entries(filterHelp).map(([name, { description }]) => [name, { description: sentenceOf(description) }]),
) as Readonly<Record<FilterParameter, { readonly description: string }>>;

function sentenceOf(text: string): string {
  return `${text.charAt(0).toUpperCase()}${text.slice(1)}.`;
}

/** The descriptions of the query parameters. A parameter without a schema here takes its schema from `querySchemas`. */
const described = {
  ...filters,
  limit: { description: 'Maximum number of results.', standard: defaultLimit },
  offset: { description: 'Number of results to skip.', standard: 0 },
  cursor: {
    description:
      'The X-Manifest-Cursor of the previous page; empty for the first page. Unlike offset, a cursor never skips or repeats a result when the list changes in between. Cannot be combined with offset.',
  },
  consistency: {
    description: 'stale returns the state of this member immediately, which can be out of date.',
    standard: 'linearizable',
  },
  fields: {
    schema: fieldsSchema,
    description: 'Fields to return, separated by commas. name and id are always returned.',
  },
  list: {
    description: 'Always return an array, which is empty if the caller reaches no instance.',
    standard: false,
  },
  index: {
    description:
      'Long polling: respond when a result has changed after this revision. Use the X-Manifest-Index of the previous response.',
  },
  wait: {
    description:
      'Maximum time to wait with index, such as 500ms, 30s or 2m. A number without a unit means seconds. At most 5m. The response can take 6 % longer.',
    standard: '30s',
  },
  lease_id: {
    schema: leaseId,
    description: 'Fencing token. If the instance has a newer lease, the request fails with 409.',
  },
  reason: {
    schema: reason,
    description: 'Why the instance leaves, such as "exit code 1". The history shows the reason.',
  },
  from: {
    description:
      'Resume after this revision. If its history is not available, the stream starts with compacted and the current state.',
  },
  initial: {
    description: 'Send the current state first. Ignored together with from or Last-Event-ID.',
    standard: false,
  },
  consul: {
    description: "Add the field consul to the records of instances that were registered through Consul's API.",
    standard: false,
  },
  progress: { description: 'Send a progress event after this many seconds without an event.', standard: 15 },
  type: {
    description:
      'Only changes of this type: registered, updated, status, deregistered or expired. Can be repeated for several types.',
  },
  since: { description: 'Only changes from this time on, such as 2026-01-01T12:00:00Z.' },
  until: { description: 'Only changes before this time.' },
  before: {
    description:
      'Only changes before this revision, or entries of the audit before this number. For the next page, use next of the previous one.',
  },
  failures: {
    description: 'Only the changes in which an instance became unhealthy, expired or crashed.',
    standard: false,
  },
  grouped: {
    description:
      'Combine equal changes of one service. The history combines changes that are at most 60 s apart, and a watch combines consecutive changes of status.',
    standard: false,
  },
  cluster_events: {
    description:
      'Also return the events of the registry itself, such as changes of the leader. The filters do not apply to them.',
    standard: false,
  },
  at: { description: 'Explain the outage at this time, such as 2026-01-01T12:00:00Z, instead of the latest outage.' },
  q: {
    description:
      'Part of a service name, an instance id, an address, a version, a tag, an owner or a region. Case-insensitive.',
    required: true,
  },
  task: { description: 'What you want to do, in a few words.', required: true },
  transitive: { description: 'Include indirect dependencies.', standard: false },
  hash: {
    description: 'Include a hash of the state. Takes longer with many instances.',
    standard: false,
  },
} as const;

export type QueryParameter = keyof typeof described;

/** Query parameters, with the schemas that validate them. */
export const queryParameters = Object.fromEntries(
  Object.entries(described).map(([name, facts]) => [name, { schema: Reflect.get(querySchemas, name), ...facts }]),
) as Readonly<Record<QueryParameter, Described>>;

/** Request headers. All requests accept `X-Request-Id`. */
export const requestHeaders = {
  'If-None-Match': {
    schema: z.string(),
    description: 'ETag of a response that you have. If it is still current, the response is 304 without a body.',
  },
  'X-Manifest-Environment': {
    schema: z.string(),
    description:
      "The environment of the caller's host, or all. A host agent sets it. It decides which instances the caller reaches, and never widens what a token may read.",
  },
  'X-Manifest-Own-Environment': {
    schema: z.string(),
    description:
      "The environment in which the caller runs, such as staging. It comes before the environments of the caller's token and host, and never widens what a token may read.",
  },
  Prefer: {
    schema: z.string(),
    description: 'Send return=representation to get the result instead of 204 (RFC 7240).',
  },
  'Idempotency-Key': {
    schema: z.string(),
    description:
      'ASCII text that identifies this write, such as a UUID. If you get no response, send the same request with the same key again, to any member: within a minute and 50,000 other writes, the registry carries it out once and returns the same result. A repeated update returns the instance as it is now. It fails with 410 if the instance has been removed since, and with 409 if its lease_id is no longer the latest one.',
  },
  'Last-Event-ID': {
    schema: z.string(),
    description: 'Id of the last event that you received. Takes precedence over from. Browsers send it automatically.',
  },
  'X-Request-Id': {
    schema: z.string(),
    description:
      'Optional. It is returned in the response and written to the logs. If it is missing or invalid, the server generates one. Up to 128 letters, digits and ._:/+=@-.',
  },
} as const satisfies Readonly<Record<string, Described>>;

export type RequestHeader = Exclude<keyof typeof requestHeaders, 'X-Request-Id'>;

interface ResponseHeaderFacts extends Described {
  /** True if every response that lists this header has it. Otherwise the header is optional. */
  readonly always?: true;
}

const index = z.string().regex(/^\d+$/);

/** The headers that every response has. */
export const headersOfAll = ['X-Request-Id', 'X-Manifest-Index', 'X-Manifest-Leader'] as const;

/** The headers of a lookup that depend on what the caller's token sees. */
export const visibilityHeaders = ['X-Manifest-Filtered', 'X-Manifest-Visibility'] as const;

export const responseHeaders = {
  'X-Request-Id': { schema: z.string(), description: 'Id of the request in the logs.', always: true },
  'X-Manifest-Index': {
    schema: index,
    description: 'Revision of the returned state; 0 in errors that return none.',
    always: true,
  },
  'X-Manifest-Leader': { schema: z.string(), description: 'The leader, if this member knows it.' },
  'X-Manifest-Copy-Age-Ms': {
    schema: z.string().regex(/^\d+$/),
    description:
      'Reads of other regions: milliseconds since the oldest copy in the response was last known to equal its region.',
  },
  'X-Manifest-Staleness-Ms': {
    schema: z.string().regex(/^\d+$/),
    description: 'Stale reads: maximum age of the response in milliseconds.',
  },
  'X-Manifest-Filtered': {
    schema: z.literal('true'),
    description: 'Present if the token may read only some services, so that the response omits all others.',
  },
  'X-Manifest-Visibility': {
    schema: z.string(),
    description: 'Stands for what the token sees, like the field `visibility` in the events of a watch.',
  },
  'X-Manifest-Cursor': { schema: z.string(), description: 'Cursor of the next page. Absent on the last page.' },
  'X-Total-Count': { schema: index, description: 'Number of results on all pages.' },
  Link: {
    schema: z.string(),
    description: 'URL of the next page, with rel="next" (RFC 8288). Absent on the last page.',
  },
  ETag: {
    schema: z.string(),
    description: 'Send it in If-None-Match to get the body only if it has changed.',
    always: true,
  },
  'Cache-Control': { schema: z.string(), description: 'Whether caches may store the response.', always: true },
  Location: { schema: z.string(), description: 'Path of the instance.', always: true },
  'Preference-Applied': { schema: z.string(), description: 'return=representation (RFC 7240).', always: true },
  'Retry-After': {
    schema: z.string().regex(/^\d+$/),
    description: 'Seconds to wait before the next attempt.',
    always: true,
  },
  'WWW-Authenticate': { schema: z.string(), description: 'How to send the token.', always: true },
  Allow: { schema: z.string(), description: 'Supported methods.', always: true },
  'X-Accel-Buffering': {
    schema: z.string(),
    description: 'no: tells proxies not to buffer the stream.',
    always: true,
  },
  'Content-Security-Policy': { schema: z.string(), description: 'The page loads no other resources.', always: true },
  'X-Content-Type-Options': { schema: z.string(), description: 'nosniff', always: true },
  'Referrer-Policy': { schema: z.string(), description: 'no-referrer', always: true },
} as const satisfies Readonly<Record<string, ResponseHeaderFacts>>;

export type ResponseHeader = keyof typeof responseHeaders;
