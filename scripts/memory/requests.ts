import protobuf from 'protobufjs';
import { completeLimits } from '../../src/server/api/api-options.ts';
import { withPrefix } from '../../src/server/api/grpc/protocol/message-reader.ts';
import type { OpenApiDocument, OpenApiOperation } from '../../src/server/api/rest/contract/openapi.ts';
import { exampleOf } from '../../src/server/api/rest/request-example.ts';
import { clusterServiceName, registryServiceName } from '../../src/shared/grpc-messages/protocol.ts';
import { schema } from '../../src/shared/grpc-messages/schema.ts';

/** The service that fills the registry. Requests ask for it, so that their responses are long. */
export const largeService = 'large';

/** The requests about locks name this claim, on the lock that has the name of the large service. */
export const claimId = 'claim-of-the-requests';

/** `plain`: valid. `waiting`: a long poll. `headers`, `text`: as long as allowed. `values`, `numbers`: take the most memory when parsed. */
export const shapes = ['plain', 'waiting', 'headers', 'text', 'values', 'numbers'] as const;
export type Shape = (typeof shapes)[number];

export interface Request {
  readonly operation: string;
  readonly path: string;
  readonly headers: Readonly<Record<string, string>>;
  /** REST: the whole request. gRPC: its message. */
  readonly bytes: Buffer;
  readonly isStream: boolean;
}

/** What the requests must know about the member. */
export interface Prepared {
  /** The lease id of each source that the attack holds, by the name of the source. */
  readonly leases: ReadonlyMap<string, number>;
  /** The URL of the member's OpenID provider, or an empty string. */
  readonly issuer: string;
  /** A long poll waits only if it names the current revision, or in Consul's API the current index of the keys. */
  readonly revision: number;
  readonly keyIndex: string;
}

/** Requests that cannot be generated from a contract, because they are expensive only with the right content. */
export type Topic = Partial<Record<'rest' | 'grpc', (prepared: Prepared) => Request[]>>;

const limits = completeLimits(undefined);
const waitSeconds = 60;
export const times = <T>(count: number, make: (i: number) => T): T[] =>
  Array.from({ length: count }, (_, i) => make(i));
const limitOf = (operation: string) =>
  (/^heartbeats/i.test(operation) ? limits.heartbeatsBodyBytes : limits.bodyBytes) - 1_000;

function headersOf(shape: Shape): Record<string, string> {
  if (shape === 'headers') return Object.fromEntries(times(80, (i) => [`x-${i}`, 'x'.repeat(140)]));
  return shape === 'numbers' ? { 1000: 'x' } : {};
}

/** One for each operation of the document, which is generated from the routes. */
export function restRequests(document: OpenApiDocument, shape: Shape, revision: number): Request[] {
  return Object.entries(document.paths).flatMap(([template, { servers, ...methods }]) =>
    Object.entries(methods).map(([method, operation]) => {
      const prefix = (servers ?? document.servers)[0]?.url.endsWith('/v1') ? '/v1' : '';
      const named = template.replace('{name}', largeService).replace('{id}', isOnClaim(template) ? claimId : 'i-0');
      const example = exampleOf(document, prefix, named, method, operation);
      const path = `${example.path.split('?')[0]}?${queryOf(operation, shape, revision)}`;
      const body = operation.requestBody ? jsonOf(example.json ?? {}, shape, limitOf(operation.operationId)) : '';
      return restRequest(operation.operationId, example.method, path, body, shape);
    }),
  );
}

function restRequest(operation: string, method: string, path: string, body: string, shape: Shape, more = {}): Request {
  const type = body ? { 'content-type': 'application/json', 'content-length': Buffer.byteLength(body) } : {};
  const lines = Object.entries({ host: 'localhost', ...type, ...headersOf(shape), ...more }).map((line) =>
    line.join(': '),
  );
  const bytes = Buffer.from([`${method} ${path} HTTP/1.1`, ...lines, '', body].join('\r\n'));
  return { operation, path, headers: {}, bytes, isStream: false };
}

export function jsonRequest(method: string, path: string, body?: unknown, headers = {}): Request {
  return restRequest(path, method, path, body === undefined ? '' : JSON.stringify(body), 'plain', headers);
}

/** @param operation a service of `manifest.v1` and one of its methods, such as `Registry/Watch` */
export function grpcRequest(operation: string, values: object): Request {
  const [service, method = ''] = operation.split('/');
  const type = schema.lookupService(`manifest.v1.${service}`).methods[method]?.resolvedRequestType;
  if (!type) throw new Error(`There is no gRPC method ${operation}.`);
  const bytes = withPrefix(Buffer.from(type.encode(values).finish()));
  return { operation, path: `/manifest.v1.${operation}`, headers: {}, bytes, isStream: false };
}

const isOnClaim = (template: string) => template.includes('/claims/');

/** Consul's API is not part of the OpenAPI document. These are its requests about sessions. */
export function sessionRequests(shape: Shape): Request[] {
  const body = jsonOf({ TTL: '1h' }, shape, limitOf('createSession'));
  return [
    restRequest('listSessions', 'GET', '/v1/session/list', '', shape),
    restRequest('createSession', 'PUT', '/v1/session/create', body, shape),
  ];
}

function queryOf({ parameters }: OpenApiOperation, shape: Shape, revision: number): string {
  const has = (name: string) =>
    parameters.some((each) => ('$ref' in each ? each.$ref.endsWith(`/${name}`) : each.name === name));
  if (shape === 'waiting' && has('index')) return `index=${revision}`;
  if (shape === 'waiting' && has('state')) return `wait=${waitSeconds}`;
  if (shape === 'text' && has('tag')) return times(50, (i) => `tag=${String(i).padEnd(200, 'x')}`).join('&');
  if (shape === 'values') return times(2_500, (i) => `a${i.toString(36)}`).join('&');
  if (shape === 'numbers') return '1000=x';
  return ['initial=true', 'limit=1000', 'transitive=true'].filter((pair) => has(pair.split('=')[0] ?? '')).join('&');
}

function jsonOf(example: unknown, shape: Shape, limitBytes: number): string {
  // More values are rejected at once.
  const many = (text: string, values: number) =>
    times(Math.min(32_000 / values, limitBytes / (text.length + 1)), () => JSON.parse(text));
  const fillings: Partial<Record<Shape, () => unknown>> = {
    // One such character doubles the memory of a string.
    text: () => '€'.padEnd(limitBytes, 'x'),
    values: () => many('{}', 1),
    numbers: () => many('{"34":0}', 2),
  };
  const filling = fillings[shape]?.();
  return JSON.stringify(filling ? { ...(example as object), metadata: { filling } } : example);
}

/** One for each method of the services. */
export function grpcRequests(shape: Shape, revision: number): Request[] {
  const others = ['Locks', 'Sources', 'Gateway'].map((name) => `manifest.v1.${name}`);
  const own = [registryServiceName, clusterServiceName, ...others].flatMap((service) =>
    schema.lookupService(service).methodsArray.map(({ name, resolvedRequestType, requestStream }) => {
      const message = messageOf(resolvedRequestType as protobuf.Type, shape, limitOf(name), revision);
      return [`/${service}/${name}`, message, requestStream === true] as const;
    }),
  );
  const standard = [
    ['/grpc.health.v1.Health/Check', Buffer.alloc(0), false],
    ['/grpc.health.v1.Health/Watch', Buffer.alloc(0), false],
    ['/grpc.reflection.v1.ServerReflection/ServerReflectionInfo', field(4, registryServiceName), true],
  ] as const;
  return [...own, ...standard].map(([path, message, isStream]) => ({
    operation: path.split('.').at(-1) ?? path,
    path,
    headers: headersOf(shape),
    bytes: withPrefix(message),
    isStream,
  }));
}

function messageOf(type: protobuf.Type, shape: Shape, limitBytes: number, revision: number): Buffer {
  const instance = { name: largeService, id: 'i-0' };
  const valid = {
    ...instance,
    claim_id: claimId,
    version: '1.0.0',
    initial: true,
    limit: 1_000,
    instances: [instance],
  };
  const isOnClaims = 'claim_id' in type.fields;
  const values =
    shape === 'waiting'
      ? { ...valid, initial: false, after_revision: revision, ...(isOnClaims && { wait: { seconds: waitSeconds } }) }
      : valid;
  const plain = Buffer.from(type.encode(values).finish());
  if (shape !== 'text' && shape !== 'values' && shape !== 'numbers') return plain;
  return Buffer.concat([plain, fillingOf(type, shape, limitBytes)]);
}

/** Fills a text, or the last list or map, of a message. */
function fillingOf(type: protobuf.Type, shape: 'text' | 'values' | 'numbers', limitBytes: number): Buffer {
  for (const each of type.fieldsArray.toReversed()) {
    const { id, resolvedType } = each;
    const many = (make: (i: number) => Buffer) =>
      Buffer.concat(times(Math.min(9_000, limitBytes / 12), (i) => field(id, make(i))));
    if (shape === 'text' && each.type === 'string' && !each.map) return field(id, '€'.padEnd(limitBytes, 'x'));
    if (shape !== 'text' && each.map) return many((i) => field(1, shape === 'numbers' ? `${i * 100}` : `a${i}`));
    if (shape === 'values' && each.repeated) return many(() => Buffer.alloc(0));
    if (!(resolvedType instanceof protobuf.Type) || each.map) continue;
    const inner = fillingOf(resolvedType, shape, limitBytes);
    if (inner.length > 0) return field(id, inner);
  }
  return Buffer.alloc(0);
}

function field(id: number, content: string | Buffer): Buffer {
  const writer = protobuf.Writer.create().uint32((id << 3) | 2);
  return Buffer.from(writer.bytes(Buffer.from(content)).finish());
}
