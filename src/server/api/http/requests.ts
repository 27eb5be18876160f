import type { IncomingMessage } from 'node:http';
import { maxPlainHeadBytes } from '../../../shared/listeners/request-head.ts';
import { optional, parseConsistency, parseLongPoll } from '../../../shared/model/queries/queries.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import { leaseId } from '../../../shared/replicated/validation/registration-schemas.ts';
import type { Freshness } from '../call-options.ts';
import type { RestRequest } from './route.ts';

/** Returns the query parameters. Each value is a string, or an array if the parameter was repeated. */
export function queryOf(request: RestRequest): Readonly<Record<string, unknown>> {
  return request.query as Record<string, unknown>;
}

/** Returns a parameter of the route's path. The value is decoded, but not validated. */
export function pathParameter(
  request: RestRequest,
  name: 'name' | 'id' | 'node' | 'member' | 'token' | 'invitation',
): string {
  return (request.params as Record<string, string | undefined>)[name] ?? '';
}

/** @throws RegistryError `invalid_parameter` naming a parameter that is not among `known` */
export function refuseOtherParameters(request: RestRequest, known: readonly string[]): void {
  const other = Object.keys(queryOf(request)).find((parameter) => !known.includes(parameter));
  if (other === undefined) return;
  const hint = known.length === 0 ? 'This request has no parameters.' : `Use ${known.join(', ')}.`;
  throw new RegistryError('invalid_parameter', `Unknown parameter ${other}. ${hint}`, { field: other });
}

/**
 * Refuses conditional headers, which writes do not support and must not ignore (RFC 9110, 13.1).
 * @throws RegistryError `validation_error`
 */
export function refuseConditions({ headers }: RestRequest): void {
  const field = ['if-match', 'if-none-match'].find((name) => headers[name] !== undefined);
  if (field === undefined) return;
  const message = `Writes do not support the header "${field}". To protect a newer registration, send lease_id.`;
  throw new RegistryError('validation_error', message, { field });
}

/**
 * Whether the request has `Prefer: return=representation` (RFC 7240, 4.2). Only the first `return` preference counts.
 */
export function wantsRepresentation({ headers }: Pick<RestRequest, 'headers'>): boolean {
  if (headers.prefer === undefined) return false;
  // A regular expression would take seconds for a long header with many spaces.
  const preferences = String(headers.prefer)
    .split(',')
    .map((preference) => {
      const [withoutParameters = ''] = preference.split(';', 1);
      return withoutParameters.split('=').map((part) => part.trim().toLowerCase());
    });
  const value = preferences.find(([name]) => name === 'return')?.[1];
  return value === 'representation' || value === '"representation"';
}

/**
 * The most headers that a request may have. Browsers and proxies send a few dozen. By default, Node would keep 2,000
 * headers of each incomplete request, in 60 kB of memory.
 */
export const maxHeaders = 100;

/** The estimated memory of one header, without its text. */
const bytesPerHeader = 128;

export function memoryOfHeaders({ rawHeaders }: Pick<IncomingMessage, 'rawHeaders'>): number {
  return rawHeaders.reduce((sum, { length }) => sum + length, (bytesPerHeader * rawHeaders.length) / 2);
}

/** Estimates the memory of a request's URL and headers. A long filter is also kept decoded, with up to two bytes for a character. */
export function memoryOfHead(request: Pick<IncomingMessage, 'url' | 'rawHeaders'>): number {
  const { length } = request.url ?? '';
  return memoryOfHeaders(request) + (length > maxPlainHeadBytes ? 3 * length : length);
}

/**
 * The length limit for `Host` and `Origin`. It fits a scheme, the longest DNS name and a port. Parsing a URL with a
 * host name of 15 KB can take 10 ms.
 */
const maxOriginCharacters = 300;

/**
 * Checks the number of headers, and the headers `Host`, `Origin` and `Expect`.
 * @throws RegistryError `validation_error`
 */
export function refuseOddHeaders({ headers, rawHeaders, httpVersion }: IncomingMessage): void {
  // `rawHeaders` has a name and a value for each header. Node has already dropped the headers far beyond the limit.
  if (rawHeaders.length > 2 * maxHeaders) {
    throw new RegistryError('validation_error', `A request can have at most ${maxHeaders} headers.`);
  }
  let hosts = 0;
  for (let position = 0; position < rawHeaders.length; position += 2) {
    const name = rawHeaders[position];
    if (name?.length === 4 && name.toLowerCase() === 'host') hosts++;
  }
  // An HTTP/1.1 request must have exactly one `Host` header (RFC 9112, 3.2).
  if (hosts > 1 || (hosts === 0 && httpVersion !== '1.0')) {
    throw new RegistryError('validation_error', 'Send exactly one header "Host".', {
      field: 'host',
    });
  }
  for (const field of ['host', 'origin'] as const) {
    if ((headers[field]?.length ?? 0) <= maxOriginCharacters) continue;
    throw new RegistryError(
      'validation_error',
      `The header "${field}" must have at most ${maxOriginCharacters} characters.`,
      { field },
    );
  }
  const { expect } = headers;
  if (expect !== undefined && expect.toLowerCase() !== '100-continue') {
    throw new RegistryError('validation_error', 'The only supported value of the header "Expect" is "100-continue".', {
      field: 'expect',
      value: expect.slice(0, 100),
    });
  }
}

/** @throws RegistryError `unsupported_media_type` for a compressed body */
export function refuseEncodings({ headers }: IncomingMessage): void {
  const encoding = headers['content-encoding'];
  if (encoding === undefined || encoding.toLowerCase() === 'identity') return;
  throw new RegistryError('unsupported_media_type', 'Compressed request bodies are not supported.', {
    field: 'content-encoding',
    value: encoding.slice(0, 100),
  });
}

/**
 * Parses the query parameters `consistency`, `index` and `wait`.
 * @throws RegistryError `invalid_parameter`
 */
export function freshnessOf(request: RestRequest): Freshness {
  const query = queryOf(request);
  return { longPoll: parseLongPoll(query), consistency: parseConsistency(query.consistency) };
}

/**
 * Merges the service name and instance id from the path with the fields of the body. The lease id and the reason can
 * also be query parameters, because proxies may drop the body of a DELETE request (RFC 9110, 9.3.5).
 * @throws RegistryError `validation_error` or `invalid_parameter`
 */
export function parseTarget(request: RestRequest): Record<string, unknown> {
  const lease_id = optional(queryOf(request), 'lease_id', leaseId);
  const name = pathParameter(request, 'name');
  const id = pathParameter(request, 'id');
  const target: Record<string, unknown> = lease_id === undefined ? { name, id } : { name, id, lease_id };
  const { reason } = queryOf(request);
  if (reason !== undefined) target.reason = reason;
  return withBody(target, request);
}

/** @throws RegistryError `validation_error` if the body is not an object, or contradicts the path */
export function withBody(fields: Record<string, unknown>, { body }: RestRequest): Record<string, unknown> {
  if (body === undefined || body === null) return fields;
  if (typeof body !== 'object' || Array.isArray(body)) {
    throw new RegistryError('validation_error', 'The request body must be a JSON object with named fields, or empty.');
  }
  const field = Object.keys(fields).find((name) => name in body && Reflect.get(body, name) !== fields[name]);
  if (field === undefined) return { ...body, ...fields };
  throw new RegistryError('validation_error', `${field} in the body differs from the one in the URL. Omit it.`, {
    field,
  });
}
