/** Translates the arguments and the errors of `fetch` into the terms of `Call`. */

import { serviceHeader } from '../../shared/model/served-as.ts';
import type { RequestFacts } from './call.ts';
import type { Outcome } from './outcomes.ts';
import { shortageOf } from './shortages.ts';

/** Bundlers for browsers add a `process` without a version. */
export const isBrowser = !globalThis.process?.versions?.node;

/** Node.js reports these codes before it has sent a request. A browser does not say why a request has failed. */
const connectionCodes = /^(?:ECONNREFUSED|UND_ERR_CONNECT_TIMEOUT)$/;
const certificateCodes = /^UNABLE_TO_VERIFY_LEAF_SIGNATURE$|CERT/;

/** undici reports with these codes that it cannot send such a request, or that the program has closed its dispatcher. */
const mistakeCodes = /^UND_ERR_(?:INVALID_ARG|NOT_SUPPORTED|REQ_CONTENT_LENGTH_MISMATCH|CLOSED|DESTROYED)$/;

export function factsOf(
  url: URL,
  { method = 'GET' }: RequestInit,
  headers: Headers | undefined,
  isBodyUsed: RequestFacts['isBodyUsed'],
): RequestFacts {
  return {
    method: method.toUpperCase(),
    hasIdempotencyKey: Boolean(headers?.get('idempotency-key')),
    resource: url.pathname + url.search,
    isBodyUsed,
    session: headers?.get('mcp-session-id') ?? null,
  };
}

/**
 * Returns a copy of the options whose `serviceHeader` is the mark, or is absent.
 * @param parsed the headers of the options
 */
export function withMark(init: RequestInit, parsed: Headers | undefined, mark: string | undefined): RequestInit {
  const hasOwn = parsed?.has(serviceHeader);
  if (!mark && !hasOwn) return { ...init };
  // A plain object is cheaper than `Headers`, and keeps the case of the names.
  if (mark && !hasOwn && !(Symbol.iterator in Object(init.headers)))
    return { ...init, headers: { ...(init.headers as Record<string, string>), [serviceHeader]: mark } };
  const headers = new Headers(parsed);
  if (mark) headers.set(serviceHeader, mark);
  else headers.delete(serviceHeader);
  return { ...init, headers };
}

/** Returns an error in the form in which the `fetch` of Node.js reports a failure of the network. */
export function networkError(reason: string, code?: string): TypeError {
  return new TypeError('fetch failed', { cause: Object.assign(new Error(reason), code && { code }) });
}

export function isStream(body: unknown): boolean {
  return typeof body === 'object' && body !== null && (Symbol.asyncIterator in body || 'getReader' in body);
}

/** Returns the options with which `fetch` sends the same request to another URL. */
export async function optionsOf(given: Request, init: RequestInit | undefined): Promise<RequestInit> {
  const request = new Request(given, init);
  const { method, headers, credentials, integrity, keepalive, mode, redirect, referrer, referrerPolicy } = request;
  const copied = { method, headers, credentials, integrity, keepalive, mode, redirect, referrer, referrerPolicy };
  const signal = init?.signal === undefined ? given.signal : init.signal;
  return { ...init, ...copied, signal, ...(request.body && (await bodyOf(request))) };
}

/**
 * A `Request` shows every body as a stream, even a text. The Fetch standard refuses the mode `no-cors` only for a body
 * that really is a stream, and does so before reading it. Any other body is copied, so that it can be sent again.
 */
async function bodyOf(request: Request): Promise<RequestInit> {
  let copy: Request;
  try {
    copy = new Request(request, { method: 'POST', mode: 'no-cors' });
  } catch {
    return { body: request.body, duplex: 'half' } as RequestInit;
  }
  return { body: await copy.blob().then((blob) => blob.slice()) };
}

/** @param isUnsent whether it is certain that no byte of the request was written */
export function outcomeOfError(error: unknown, url: string, options: RequestInit, isUnsent: boolean): Outcome {
  const { name, cause } = Object(error);
  const code = String(cause?.code);
  const shortage = shortageOf(cause);
  if (isUnreached(cause)) return shortage ?? 'connection';
  if (shortage) return isUnsent ? shortage : 'cancelled';
  if (certificateCodes.test(code)) return 'certificate';
  if (mistakeCodes.test(code) || !isValid(url, options)) return 'cancelled';
  if (isUnsent) return /^https:/i.test(url) ? 'certificate' : 'connection';
  return name === 'TimeoutError' || code === 'UND_ERR_HEADERS_TIMEOUT' ? 'timeout' : 'reset';
}

function isUnreached(cause: unknown): boolean {
  // A host name with several addresses gives one error for each of them.
  if (cause instanceof AggregateError) return cause.errors.every(isUnreached);
  if (isBlockedPort(cause)) return true;
  const { code = '', syscall } = Object(cause) as { code?: string; syscall?: string };
  return syscall === 'connect' || syscall === 'getaddrinfo' || connectionCodes.test(code);
}

/** The Fetch standard blocks some ports, such as 6000 and 10080. */
const isBlockedPort = (cause: unknown): boolean => Object(cause).message === 'bad port';

/** Replaces the error for a blocked port, which names no port. The caller knows only the name of the service. */
export function withBlockedPort(error: unknown, url: string): unknown {
  if (!isBlockedPort(Object(error).cause)) return error;
  const { host, port } = new URL(url);
  return networkError(
    `${host} cannot be called, because fetch blocks the port ${port}. Move the instance to another port.`,
  );
}

/** `fetch` reports a mistake of its caller, such as a GET with a body, with the same class of error as a broken connection. */
function isValid(url: string, options: RequestInit): boolean {
  try {
    new Request(url, isStream(options.body) ? { ...options, body: new ReadableStream() } : options);
    return true;
  } catch {
    return false;
  }
}
