import { memoize } from '../../shared/base/memoize.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { datesAdvice } from '../../shared/base/trust.ts';
import type { CallOptions, ServedOptions } from '../../shared/model/service.ts';
import { type ErrorCode, type ErrorProblem, isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';
import { untrustedCodes } from '../calls/call-errors.ts';
import { hasGlobalDispatcher, memberDispatcher } from '../calls/dispatchers.ts';
import { Ending, onAbort } from '../calls/ending.ts';
import { type CaSource, caIn } from '../calls/member.ts';
import { crossesNetworkInClear, PlaintextGuard, servesPlaintext, tlsQuestion } from '../calls/plaintext-guard.ts';
import type { HttpBody, HttpClient, HttpResponse } from './http-client.ts';
import { sendWithNode } from './node-client.ts';

export interface OutgoingRequest {
  readonly method: 'GET' | 'POST' | 'PUT' | 'PATCH' | 'DELETE';
  readonly path: string;
  readonly query?: URLSearchParams;
  readonly body?: unknown;
  /** A body that is already JSON, because `JSON.stringify` cannot write a number above 2^53 exactly. It replaces `body`. */
  readonly json?: string;
  readonly headers?: Readonly<Record<string, string>>;
  /** An error status whose body is still a result, such as 503 for the health report. */
  readonly expects?: number;
  /**
   * The fields that the body must have. They show that a registry responded: another server can return 200 for any
   * path.
   */
  readonly returns?: readonly string[];
}

export interface RestResponse {
  readonly status: number;
  readonly headers: HttpResponse['headers'];
  /** Parsed JSON; `null` for an empty body. */
  readonly body: unknown;
}

export interface FetchOptions extends CallOptions, Pick<ServedOptions, 'visibility'> {
  readonly ca?: CaSource;
  /** The default is `fetch`. A request that must trust `ca` always uses `node:https`. */
  readonly httpClient?: HttpClient | undefined;
}

/** `fetch` fails with these reasons before a connection exists, so the member has not received the request. */
const neverSent: ReadonlySet<string> = new Set([
  'ECONNREFUSED',
  'ENOTFOUND',
  'EAI_AGAIN',
  'EHOSTUNREACH',
  'ENETUNREACH',
  'UND_ERR_CONNECT_TIMEOUT',
  // The specification of `fetch` blocks some ports.
  'bad port',
]);

/** The certificate is wrong, or the server does not use TLS. */
const failedHandshake = /CERT|LEAF_SIGNATURE|WRONG_VERSION|EPROTO/;

/** The last sentence of the error for an untrusted certificate. */
export const caAdvice = ' Set MANIFEST_CA_FILE to a file with its CA, which "chora-manifest ca" prints.';

/**
 * The largest real page has about 10 MB. The limit is needed because a small compressed response can expand to
 * gigabytes.
 */
const maxResponseBytes = 128 * 1024 * 1024;

/**
 * The parts of a body. They end when `signal` is aborted, also if the `fetch` of the response leaves its stream open.
 * @throws the reason of the signal
 */
export async function* partsOf(body: HttpBody, signal: AbortSignal): AsyncGenerator<Uint8Array, void> {
  if (!('getReader' in body)) return yield* body;
  const reader = body.getReader();
  const cancel = () => reader.cancel().catch(() => {});
  const release = onAbort(signal, cancel);
  try {
    for (let part = await reader.read(); !part.done; part = await reader.read()) yield part.value;
    signal.throwIfAborted();
  } finally {
    release();
    // The body is also cancelled when the consumer stops early. Otherwise the connection would stay open.
    await cancel();
  }
}

/** @throws Error if the body is too long, or the reason of the signal */
export async function readText({ body }: HttpResponse, signal: AbortSignal): Promise<string> {
  const decoder = new TextDecoder();
  let text = '';
  let sizeBytes = 0;
  for await (const part of body ? partsOf(body, signal) : []) {
    sizeBytes += part.byteLength;
    if (sizeBytes > maxResponseBytes) throw new Error(`response of more than ${maxResponseBytes} bytes`);
    text += decoder.decode(part, { stream: true });
  }
  return text + decoder.decode();
}

/** @throws RegistryError the member's error, or `service_unavailable` or `outcome_unknown` as `Member` describes */
export async function request(url: string, rest: OutgoingRequest, options: FetchOptions): Promise<RestResponse> {
  const ending = new Ending([options.signal], options.timeoutMs);
  try {
    const response = await send(url, rest, options, ending.signal);
    return read(url, response, await readText(response, ending.signal), rest);
  } catch (error) {
    throw error instanceof RegistryError ? error : failureOf(url, error, options.timeoutMs);
  } finally {
    ending.release();
  }
}

/**
 * Turns off HTTP caches. Next.js would otherwise render a page once during the build, and show the instances of that
 * time forever. `no-cache` is not enough: browsers would revalidate with the `ETag`, which heartbeats do not change,
 * and show old heartbeats. The types of Node.js lack this option.
 */
const uncached = { cache: 'no-store' } as const;

const dispatching = (): object => (hasGlobalDispatcher() ? { dispatcher: memberDispatcher } : {});

/** A member never redirects. A redirect comes from another server, for example to a login page. */
const withFetch: HttpClient = (url, sent) => fetch(url, { ...sent, redirect: 'manual', ...uncached, ...dispatching() });

/** The process remembers the answers of at least half of this many addresses. */
const maxGuards = 1_000;

const guardOf = memoize(new RecentMap<string, PlaintextGuard>(maxGuards), () => new PlaintextGuard());

export function send(
  url: string,
  rest: OutgoingRequest,
  options: FetchOptions,
  signal: AbortSignal,
): Promise<HttpResponse> {
  return withGuardedToken(url, options, signal, () => sendNow(url, rest, options, signal));
}

/**
 * Sends a request, unless its token would cross the network unencrypted to an address that requires TLS. In that case,
 * the response to `tlsQuestion` takes the place of the request's response.
 */
async function withGuardedToken(
  url: string,
  { authToken, httpClient }: FetchOptions,
  signal: AbortSignal,
  sendRequest: () => Promise<HttpResponse>,
): Promise<HttpResponse> {
  if (authToken === undefined || !crossesNetworkInClear(url)) return sendRequest();
  const guard = guardOf(url);
  const refusal = await guard.findRefusal(() => askForTls(url, httpClient, signal), signal);
  if (refusal) return refusal;
  try {
    const response = await sendRequest();
    if (response.status === 403) guard.forget();
    return response;
  } catch (error) {
    if (!signal.aborted) guard.forget();
    throw error;
  }
}

async function askForTls(
  url: string,
  httpClient: HttpClient | undefined,
  signal: AbortSignal,
): Promise<HttpResponse | null> {
  const response = await sendNow(url, tlsQuestion, { httpClient }, signal);
  const { status, headers } = response;
  const text = await readText(response, signal);
  return servesPlaintext(url, status, text, headers.get('location'))
    ? null
    : { status, headers, body: new Response(text).body };
}

function sendNow(
  url: string,
  { method, path, query, body, json = JSON.stringify(body), headers }: OutgoingRequest,
  { requestId, idempotencyKey, authToken, visibility, ca, httpClient = withFetch }: FetchOptions,
  signal: AbortSignal,
): Promise<HttpResponse> {
  const queryText = query?.toString() ?? '';
  const address = `${url}${path}${queryText === '' ? '' : `?${queryText}`}`;
  const sent = {
    method,
    signal,
    headers: {
      accept: 'application/json',
      ...(json === undefined ? {} : { 'content-type': 'application/json' }),
      ...(requestId === undefined ? {} : { 'x-request-id': requestId }),
      ...(idempotencyKey === undefined ? {} : { 'idempotency-key': idempotencyKey }),
      ...(authToken === undefined ? {} : { authorization: `Bearer ${authToken}` }),
      // This header also keeps a host agent from using the answers that it remembers for the environment of its host.
      ...(visibility?.ofAgent && { 'x-manifest-environment': visibility.ofAgent }),
      ...(visibility?.ofAgent && visibility.isOwnSetting && { 'x-manifest-own-environment': visibility.ofAgent }),
      ...headers,
    },
    ...(json === undefined ? {} : { body: json }),
  };
  const trusted = /^https:/i.test(url) && caIn(ca);
  return globalThis.process && trusted ? sendWithNode(address, sent, trusted) : httpClient(address, sent);
}

/** Only proxies send a date in `Retry-After`. A date counts as one second. */
function secondsIn(retryAfter: string | null): number | undefined {
  if (!retryAfter) return undefined;
  const seconds = Number(retryAfter);
  return Number.isFinite(seconds) ? seconds : 1;
}

/** @throws RegistryError the member's error, or an error that explains a response of another server */
export function read(
  url: string,
  { status, headers }: HttpResponse,
  text: string,
  { expects, returns = [] }: Pick<OutgoingRequest, 'expects' | 'returns'> = {},
): RestResponse {
  const body = parse(text);
  const retryAfterSeconds = secondsIn(headers.get('retry-after'));
  const { error, message, field, value, details } = (body ?? {}) as Readonly<Record<string, unknown>>;
  if (typeof error === 'string' && isErrorCode(error) && typeof message === 'string') {
    throw new RegistryError(error, message, {
      field: typeof field === 'string' ? field : undefined,
      value,
      details: details as Readonly<Record<string, unknown>> | undefined,
      retryAfterSeconds,
    });
  }
  const isSuccess = (status >= 200 && status < 300) || status === expects;
  const isWhole = returns.every((name) => Object.hasOwn(Object(body), name));
  if (isSuccess && isWhole && body !== undefined) return { status, headers, body };
  throw new RegistryError(
    codeOfForeign(status, retryAfterSeconds),
    `${url} responded with status ${status}, but not as a registry does.${causeOfForeign(status)}`,
    { details: { url, status }, retryAfterSeconds },
  );
}

const needsLogin = { code: 'unauthorized', reason: 'it needs a login' } as const;

/** These statuses mean that the address is probably right, but that a proxy does not forward the request. */
const refusals = new Map<number, { readonly code: ErrorCode; readonly reason: string }>([
  [401, needsLogin],
  [403, { code: 'forbidden', reason: 'its rules do not allow it' }],
  [413, { code: 'payload_too_large', reason: 'the body is larger than its limit' }],
  [511, needsLogin],
]);

/** Proxies respond with 5xx themselves when a member is away. Envoy sends 503 also if the member has received the request. */
function codeOfForeign(status: number, retryAfterSeconds: number | undefined): ErrorCode {
  if (status === 503 && retryAfterSeconds !== undefined) return 'service_unavailable';
  if (status === 429) return 'rate_limit_exceeded';
  return refusals.get(status)?.code ?? (status >= 500 || status === 408 ? 'outcome_unknown' : 'not_found');
}

function causeOfForeign(status: number): string {
  if (status >= 300 && status < 400) return ' It redirects, as a proxy does to a login page or to https.';
  const refusal = refusals.get(status);
  return refusal ? ` A proxy refused the request: ${refusal.reason}.` : '';
}

/** Turns a failure of `fetch` into an error that says whether the request can have reached the member. */
export function failureOf(url: string, error: unknown, timeoutMs: number | undefined): RegistryError {
  const { name, message, cause } = error as Error;
  const { code, name: causeName, message: causeMessage } = (cause ?? {}) as Partial<NodeJS.ErrnoException>;
  const reason = code ?? causeMessage ?? message;
  if (neverSent.has(reason) || failedHandshake.test(code ?? '')) {
    // Browsers hide the cause of a failed handshake, so the build of the web UI omits the advice.
    const advice = globalThis.process ? tlsAdvice(url, reason) : '';
    const other = globalThis.process && datesAdvice(reason) ? 'certificate_dates' : 'unreachable';
    const problem: ErrorProblem = untrustedCodes.test(reason) ? 'untrusted_certificate' : other;
    return new RegistryError('service_unavailable', `${url} cannot be reached (${reason}).${advice}`, {
      details: { url, code, problem },
    });
  }
  if (causeName === 'HTTPParserError' || /^HPE_/.test(reason)) {
    const hint = 'It may be the gRPC port; REST has port 8500 by default.';
    return new RegistryError('not_found', `${url} does not speak HTTP/1.1. ${hint}`, { details: { url } });
  }
  const problem =
    name === 'TimeoutError' ? `did not respond within ${timeoutMs} ms` : `broke the connection (${reason})`;
  return new RegistryError('outcome_unknown', `${url} ${problem}.`, { details: { url } });
}

function tlsAdvice(url: string, reason: string): string {
  if (/WRONG_VERSION|EPROTO/.test(reason)) return ` It does not use TLS: try ${url.replace(/^https/i, 'http')}.`;
  if (reason.includes('ALTNAME'))
    return ' Its certificate is for other names: add this one to --allowed-hosts of the member.';
  return untrustedCodes.test(reason) ? caAdvice : datesAdvice(reason);
}

/** Returns `undefined` if the text is not JSON, and `null` if it is empty. */
function parse(text: string): unknown {
  if (text === '') return null;
  try {
    return JSON.parse(text);
  } catch {
    return undefined;
  }
}
