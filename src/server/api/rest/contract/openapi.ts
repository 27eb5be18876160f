import { type ErrorCode, RegistryError } from '../../../../shared/replicated/errors.ts';
import { errorTable, retryAfterSeconds } from '../../error-table.ts';
import { type ApiEndpoint, type Content, groups, type ParameterValue, type SuccessfulResponse } from './endpoint.ts';
import {
  headersOfAll,
  pathParameters,
  type QueryParameter,
  queryParameters,
  type ResponseHeader,
  requestHeaders,
  responseHeaders,
  visibilityHeaders,
} from './parameters.ts';
import { type JsonSchema, jsonSchemaOf, jsonSchemas, type SchemaName } from './schemas.ts';

/** The parts of an OpenAPI 3.1 document that this API needs (spec.openapis.org/oas/v3.1). */
export interface OpenApiDocument {
  readonly openapi: string;
  readonly info: Readonly<Record<string, unknown>> & { readonly title: string; readonly description: string };
  readonly servers: readonly OpenApiServer[];
  readonly tags: readonly { readonly name: string; readonly description: string }[];
  readonly paths: Readonly<Record<string, OpenApiPath>>;
  readonly components: {
    readonly schemas: Readonly<Record<string, JsonSchema>>;
    readonly parameters: Readonly<Record<string, OpenApiParameter>>;
    readonly headers: Readonly<Record<string, OpenApiHeader>>;
    readonly responses: Readonly<Record<string, OpenApiResponse>>;
    readonly securitySchemes: Readonly<Record<string, unknown>>;
  };
}

interface OpenApiServer {
  readonly url: string;
  readonly description: string;
}

export interface Reference {
  readonly $ref: string;
}

export type OpenApiPath = { readonly servers?: readonly OpenApiServer[] } & {
  readonly [method in 'get' | 'post' | 'put' | 'patch' | 'delete']?: OpenApiOperation;
};

export interface OpenApiOperation {
  readonly operationId: string;
  readonly tags: readonly string[];
  readonly summary: string;
  readonly description: string;
  readonly parameters: readonly (OpenApiParameter | Reference)[];
  readonly requestBody?: OpenApiBody;
  readonly security: readonly unknown[];
  readonly responses: Readonly<Record<string, OpenApiResponse | Reference>>;
}

export interface OpenApiParameter {
  readonly name: string;
  readonly in: 'path' | 'query' | 'header';
  readonly required: boolean;
  readonly description: string;
  readonly schema: JsonSchema;
  readonly style?: string;
  readonly explode?: boolean;
  readonly example?: ParameterValue;
}

export interface OpenApiBody {
  readonly required: boolean;
  readonly content: Readonly<Record<string, OpenApiContent>>;
}

export interface OpenApiContent {
  readonly schema: JsonSchema;
  readonly example?: unknown;
  readonly 'x-events'?: Readonly<Record<string, Reference>>;
}

export interface OpenApiHeader {
  readonly description: string;
  readonly required: boolean;
  readonly schema: JsonSchema;
}

export interface OpenApiResponse {
  readonly description: string;
  readonly headers: Readonly<Record<string, Reference>>;
  readonly content?: Readonly<Record<string, OpenApiContent>>;
}

/** Errors of requests that match no operation or cannot be parsed. */
const refusedEarly: readonly (readonly [httpStatus: number, code: ErrorCode])[] = [
  [404, 'not_found'],
  [405, 'method_not_allowed'],
  [408, 'service_unavailable'],
  [431, 'payload_too_large'],
];

const description = `The REST API of the service registry. You can send every request to any member. Bodies are JSON in UTF-8. All errors have the form of the schema Error.

GET endpoints also accept HEAD. Responses to reads are compressed if you send Accept-Encoding: gzip. An unknown path returns 404 not_found, and an unsupported method 405 method_not_allowed. Any request can fail with 408 if it does not arrive in time, and with 431 if its headers are too long.`;

/** Generates the document from the table of routes. */
export function describeApi(endpoints: readonly ApiEndpoint[]): OpenApiDocument {
  const responses: Record<string, OpenApiResponse> = {};
  for (const [httpStatus, code] of refusedEarly) addError(responses, httpStatus, [code]);
  const parameters = describeParameters();
  const paths: Record<string, OpenApiPath> = {};
  for (const endpoint of endpoints) {
    const { path, method, prefixes } = endpoint;
    const isDefault = prefixes.length === 1 && prefixes[0] === '/v1';
    paths[path] = {
      ...(isDefault ? {} : { servers: prefixes.map(serverOf) }),
      ...paths[path],
      [method.toLowerCase()]: describeOperation(endpoint, parameters, responses),
    };
  }
  return {
    openapi: '3.1.1',
    info: { title: 'Manifest', version: '1', description, license: { name: 'MIT', identifier: 'MIT' } },
    servers: [serverOf('/v1')],
    tags: Object.entries(groups).map(([name, text]) => ({ name, description: text })),
    paths,
    components: {
      schemas: jsonSchemas(),
      parameters,
      headers: Object.fromEntries(
        Object.entries(responseHeaders).map(([name, facts]) => [
          name,
          {
            description: facts.description,
            required: 'always' in facts,
            schema: jsonSchemaOf(facts.schema),
          },
        ]),
      ),
      responses,
      securitySchemes: {
        token: {
          type: 'http',
          scheme: 'bearer',
          description: 'A token (MANIFEST_AUTH_TOKEN), unless the registry allows the request without one.',
        },
      },
    },
  };
}

/** Returns the document for a registry that a proxy serves below the path `prefix`. */
export function belowPrefix(document: OpenApiDocument, prefix: string): OpenApiDocument {
  const moved = (servers: readonly OpenApiServer[]) =>
    servers.map((server) => ({ ...server, url: server.url === '/' ? prefix : prefix + server.url }));
  const paths = Object.entries(document.paths).map(([path, item]) => [
    path,
    item.servers ? { ...item, servers: moved(item.servers) } : item,
  ]);
  return { ...document, servers: moved(document.servers), paths: Object.fromEntries(paths) };
}

function serverOf(prefix: string): OpenApiServer {
  return prefix === ''
    ? { url: '/', description: 'Without a version.' }
    : { url: prefix, description: 'Relative to this document.' };
}

function describeOperation(
  endpoint: ApiEndpoint,
  parameters: Parameters,
  responses: Record<string, OpenApiResponse>,
): OpenApiOperation {
  const { id, group, summary, description: text, body, operation, responses: successful } = endpoint;
  return {
    operationId: id,
    tags: [group],
    summary,
    description: text,
    parameters: buildParameters(endpoint, parameters),
    ...(body
      ? {
          requestBody: {
            required: body.required,
            content: { 'application/json': { schema: componentOf(body.schema), example: body.example } },
          },
        }
      : {}),
    // Optional, because a registry can run without a token.
    security: operation.right === 'none' ? [] : [{ token: [] }, {}],
    responses: {
      ...Object.fromEntries(
        Object.entries(successful).map(([status, response]) => [status, describeResponse(response)]),
      ),
      ...errorsOf(endpoint, responses),
    },
  };
}

type Parameters = OpenApiDocument['components']['parameters'];

/** Describes each parameter once, by its location and name, so that the operations can refer to it. */
function describeParameters(): Parameters {
  const paths = Object.entries(pathParameters).map(([name, { schema, description: text, example }]) => ({
    name,
    in: 'path' as const,
    required: true,
    description: text,
    schema: jsonSchemaOf(schema),
    example,
  }));
  const headers = Object.entries(requestHeaders).map(([name, { schema, description: text }]) => ({
    name,
    in: 'header' as const,
    required: false,
    description: text,
    schema: jsonSchemaOf(schema),
  }));
  const named = [...paths, ...headers].map((each): [string, OpenApiParameter] => [keyOf(each.in, each.name), each]);
  const queries = (Object.keys(queryParameters) as QueryParameter[]).map((name): [string, OpenApiParameter] => [
    keyOf('query', name),
    queryParameter(name),
  ]);
  return Object.fromEntries([...named, ...queries]);
}

function keyOf(place: OpenApiParameter['in'], name: string): string {
  return `${place}.${name}`;
}

function queryParameter(name: QueryParameter): OpenApiParameter {
  const facts = queryParameters[name];
  const own = jsonSchemaOf(facts.schema);
  const shared = {
    name,
    in: 'query',
    required: 'required' in facts,
    description: facts.description,
    schema: 'standard' in facts ? { ...own, default: facts.standard } : own,
  } as const;
  if (name === 'fields') return { ...shared, style: 'form', explode: false };
  if (name !== 'metadata.KEY') return shared;
  // OpenAPI sends each property of such an object as its own query parameter, and omits the object's name.
  const schema = { type: 'object', patternProperties: { '^metadata\\..+$': own }, additionalProperties: false };
  return { ...shared, name: 'metadata', style: 'form', explode: true, schema };
}

function buildParameters(
  { path, query = [], headers = [], limit, ownParameters = [], example = {} }: ApiEndpoint,
  parameters: Parameters,
): OpenApiOperation['parameters'] {
  const own = new Map(ownParameters.map((each) => [keyOf(each.in, each.name), each]));
  const keys = new Set([
    ...[...path.matchAll(/\{(\w+)\}/g)].map(([, name = '']) => keyOf('path', name)),
    ...query.map((name) => keyOf('query', name)),
    ...own.keys(),
    ...[...headers, 'X-Request-Id'].map((name) => keyOf('header', name)),
  ]);
  return [...keys].map((key): OpenApiParameter | Reference => {
    const special = own.get(key);
    if (special) return { ...special, required: special.in === 'path', schema: jsonSchemaOf(special.schema) };
    const found = parameters[key];
    if (!found) throw new Error(`The parameter ${key} of ${path} has no description.`);
    if (found.name === 'limit' && limit) return { ...found, schema: jsonSchemaOf(limit) };
    const value = found.in === 'query' ? example[found.name as QueryParameter] : undefined;
    return value === undefined ? { $ref: `#/components/parameters/${key}` } : { ...found, example: value };
  });
}

function describeResponse({ description: text, headers = [], content }: SuccessfulResponse): OpenApiResponse {
  return { description: text, headers: headersOf(headers), ...(content ? { content: contentOf(content) } : {}) };
}

function contentOf(content: Readonly<Record<string, Content>>): Readonly<Record<string, OpenApiContent>> {
  return Object.fromEntries(
    Object.entries(content).map(([type, { schema, events, example }]) => [
      type,
      {
        schema: componentOf(schema),
        ...(example === undefined ? {} : { example }),
        ...(events === undefined
          ? {}
          : { 'x-events': Object.fromEntries(Object.entries(events).map(([name, of]) => [name, componentOf(of)])) }),
      },
    ]),
  );
}

function headersOf(names: readonly ResponseHeader[]): Readonly<Record<string, Reference>> {
  return Object.fromEntries(
    [...headersOfAll, ...names].map((name): [string, Reference] => [name, { $ref: `#/components/headers/${name}` }]),
  );
}

function componentOf(name: SchemaName): Reference & JsonSchema {
  return { $ref: `#/components/schemas/${name}` };
}

/** The errors that an operation lists, and those that follow from its parameters and body. */
function errorsOf(
  { path, query = [], body, operation, errors = [] }: ApiEndpoint,
  responses: Record<string, OpenApiResponse>,
): Readonly<Record<string, Reference>> {
  const writes = operation.right === 'write';
  const codes = new Set<ErrorCode>(['validation_error', 'forbidden', 'internal_error', ...errors]);
  if (path.includes('{') || query.length > 0 || writes) codes.add('invalid_parameter');
  if (operation.lane !== 'monitoring') codes.add('service_unavailable');
  if (body) codes.add('payload_too_large').add('unsupported_media_type');
  if (writes) codes.add('outcome_unknown');
  if (operation.right !== 'none') codes.add('unauthorized');
  const byStatus = new Map<number, ErrorCode[]>([
    [408, ['service_unavailable']],
    [431, ['payload_too_large']],
  ]);
  for (const code of codes) {
    const { http } = errorTable[code];
    byStatus.set(http, [...(byStatus.get(http) ?? []), code]);
  }
  return Object.fromEntries(
    [...byStatus].map(([httpStatus, ofStatus]) => [httpStatus, addError(responses, httpStatus, ofStatus, !writes)]),
  );
}

/** The explanation of each error code in the OpenAPI document. */
const meanings: Readonly<Record<ErrorCode, string>> = {
  validation_error: 'the request is invalid, see field',
  invalid_parameter: 'a parameter is invalid, see field',
  invalid_version: 'version is not a semantic version',
  unauthorized: 'the token is missing or wrong',
  forbidden: 'not allowed for this client, see message',
  not_found: 'no such path, or no such claim, lock, region or other object, see message',
  method_not_allowed: 'the path does not support this method',
  service_not_found: 'the service or instance is not registered',
  lease_mismatch:
    'the instance was registered again and has a newer lease, see details.current_lease_id; or the lease of the source has ended',
  source_conflict: 'the instance belongs to the source in details.source, or that source is in use',
  too_few_instances: 'the drain would leave fewer instances than min_up, see details',
  service_gone: 'the instance was removed at deregistered_at. Register it again',
  payload_too_large: 'the request is too large, see details',
  unsupported_media_type: 'the body must be uncompressed JSON',
  dependency_not_found: 'the services in missing_dependencies are not registered',
  rate_limit_exceeded: 'a quota or limit is reached, see message. Retry after Retry-After',
  internal_error: 'unexpected error. Search the logs for request_id',
  service_unavailable: 'the request was not carried out: no leader, no majority, or overload',
  outcome_unknown: 'the write may or may not have been carried out. Repeating it is safe',
};

/**
 * Returns a reference to the response for these errors. Each combination is added to `responses` only once.
 * @param ofRead true for a read, whose `service_not_found` has the same headers as a successful result
 */
function addError(
  responses: Record<string, OpenApiResponse>,
  httpStatus: number,
  codes: readonly ErrorCode[],
  ofRead = false,
): Reference {
  const isFresh = ofRead && codes.includes('service_not_found');
  const key = [httpStatus, ...[...codes].sort(), ...(isFresh ? ['read'] : [])].join('.');
  responses[key] ??= {
    description: codes.map((code) => `${code}: ${meanings[code]}.`).join(' '),
    headers: headersOf([
      ...errorHeaders(httpStatus, codes),
      ...(isFresh ? (['X-Manifest-Staleness-Ms', 'X-Manifest-Copy-Age-Ms', ...visibilityHeaders] as const) : []),
    ]),
    content: {
      'application/json': {
        schema: { allOf: [componentOf('Error'), { properties: { error: { enum: [...codes] } } }] },
      },
    },
  };
  return { $ref: `#/components/responses/${key}` };
}

function errorHeaders(httpStatus: number, codes: readonly ErrorCode[]): readonly ResponseHeader[] {
  // Requests that cannot be parsed do not reach the framework, which sets these headers.
  if (httpStatus === 408 || httpStatus === 431) return [];
  const headers: ResponseHeader[] = ['Cache-Control'];
  if (codes.some((code) => retryAfterSeconds(new RegistryError(code, '')) !== null)) headers.push('Retry-After');
  if (codes.includes('unauthorized')) headers.push('WWW-Authenticate');
  if (codes.includes('method_not_allowed')) headers.push('Allow');
  return headers;
}
