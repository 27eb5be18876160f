/** Translates the arguments and the errors of `fetch` into the terms of `Call`. */

import type { RequestFacts } from './call.ts';
import type { Outcome } from './outcomes.ts';

/** Node.js reports these codes before it has sent a request. A browser does not say why a request has failed. */
const beforeSending = /^(?:ECONNREFUSED|UND_ERR_CONNECT_TIMEOUT|UNABLE_TO_VERIFY_LEAF_SIGNATURE)$|CERT/;

export function factsOf(url: URL, { method = 'GET', headers, body }: RequestInit): RequestFacts {
  const parsed = headers instanceof Headers || !headers ? headers : new Headers(headers);
  return {
    method: method.toUpperCase(),
    hasIdempotencyKey: Boolean(parsed?.get('idempotency-key')),
    resource: url.pathname + url.search,
    isBodyUsed: isStream(body) ? () => true : undefined,
    session: parsed?.get('mcp-session-id') ?? null,
  };
}

function isStream(body: unknown): boolean {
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

export function outcomeOfError(error: unknown, url: string, options: RequestInit): Outcome {
  const { signal } = options;
  if (signal?.aborted) return signal.reason?.name === 'TimeoutError' ? 'timeout' : 'cancelled';
  if (isUnreached(Object(error).cause)) return 'connection';
  return isValid(url, options) ? failureOfError(error) : 'cancelled';
}

function failureOfError(error: unknown): Outcome {
  const { name, cause } = Object(error);
  return name === 'TimeoutError' || cause?.code === 'UND_ERR_HEADERS_TIMEOUT' ? 'timeout' : 'reset';
}

function isUnreached(cause: unknown): boolean {
  // A host name with several addresses gives one error for each of them.
  if (cause instanceof AggregateError) return cause.errors.every(isUnreached);
  const { code = '', syscall } = Object(cause) as { code?: string; syscall?: string };
  return syscall === 'connect' || syscall === 'getaddrinfo' || beforeSending.test(code);
}

/** `fetch` reports a mistake of its caller, such as a GET with a body, with the same class of error as a broken connection. */
function isValid(url: string, options: RequestInit): boolean {
  try {
    new Request(url, isStream(options.body) ? { ...options, body: '' } : options);
    return true;
  } catch {
    return false;
  }
}
