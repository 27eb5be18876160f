import { type IncomingMessage, request } from 'node:http';
import { version } from '../base/runtime/version.ts';
import { asOutput } from '../model/checks/probe-results.ts';
import { type Check, type CheckResult, maxOutputBytes } from '../replicated/checks/checks.ts';
import { endpointOf } from '../replicated/endpoints.ts';
import { type Attempt, ProbeEnd } from './attempt.ts';
import { type HttpRequest, hasSecretHeaders, type Redirect, withoutSecrets, withRedirect } from './redirects.ts';
import { withTidyHeads } from './response-heads.ts';

const maxRedirects = 10;

const redirectStatuses = [301, 302, 303, 307, 308];

/** A probe reads at most this much of a response body. */
export const maxResponseBytes = 64 * 1024;

/** The default of Node.js, 16 KiB, is too small for responses with many cookies or a long content security policy. */
export const maxHeaderBytes = 256 * 1024;

/** How long a probe waits for the end of a body. Only the status counts, and a body can be a stream that never ends. */
const bodyMs = 50;

export interface ProbeOptions {
  /**
   * If true, the output of an HTTP check that does not pass has the start of the body. Set it only for checks that the owner of
   * this machine wrote. Otherwise whoever registers a check could read pages that only this machine can reach.
   */
  readonly showsResponse?: boolean;
}

export interface HttpResponse extends IncomingMessage {
  /** The URL that has sent this response. */
  readonly finalUrl: URL;
  readonly redirect: Redirect | undefined;
}

/**
 * Sends a request, follows redirects, and resolves when the headers of the last response have arrived.
 * @param earlier the redirect through which an earlier request has found this URL
 * @throws ProbeEnd with a critical result for a redirect that must not be followed
 */
export async function fetchHead(
  target: string,
  first: HttpRequest,
  attempt: Attempt,
  earlier?: Redirect,
): Promise<HttpResponse> {
  let [url, sent, redirect] = [new URL(target), first, earlier];
  for (let redirects = 0; ; redirects++) {
    if (redirect?.hasLeftOrigin) sent = withoutSecrets(sent, attempt.check);
    attempt.redirect = redirect;
    const response = await send(url, sent, attempt);
    const { statusCode = 0, headers } = response;
    const isRedirect = redirectStatuses.includes(statusCode) && !attempt.check.disable_redirects;
    if (!isRedirect || headers.location === undefined) return Object.assign(response, { finalUrl: url, redirect });
    const stop = (why: string) => new ProbeEnd({ status: 'critical', output: asOutput(`HTTP ${statusCode}. ${why}`) });
    if (redirects === maxRedirects) throw stop(`The target redirects more than ${maxRedirects} times`);
    const next = URL.parse(headers.location, url);
    const endpoint = next && /^https?:$/.test(next.protocol) && endpointOfUrl(next);
    if (!next || !endpoint) throw stop('The redirect does not lead to an HTTP URL');
    const refusal = await attempt.admit(endpoint);
    if (refusal !== null) throw stop(`The redirect is not allowed. ${refusal}`);
    // As in browsers, only 307 and 308 repeat the method and the body.
    const becomesGet = statusCode < 307 && sent.method !== 'HEAD';
    redirect = {
      status: redirect?.status ?? statusCode,
      lostMethod: becomesGet && first.method !== 'GET' ? first.method : redirect?.lostMethod,
      hasLeftOrigin: redirect?.hasLeftOrigin || next.origin !== url.origin,
    };
    if (becomesGet) sent = { headers: sent.headers };
    url = next;
  }
}

function endpointOfUrl({ origin }: URL) {
  return endpointOf(origin) ?? undefined;
}

function send(url: URL, { method = 'GET', headers, body }: HttpRequest, attempt: Attempt): Promise<IncomingMessage> {
  // Node.js adds no length for methods such as GET and DELETE, and the target would then ignore the body.
  const isChunked = Object.keys(headers ?? {}).some((name) => name.toLowerCase() === 'transfer-encoding');
  const length = body && !isChunked ? { 'content-length': Buffer.byteLength(body) } : {};
  return new Promise((resolve, fail) => {
    const options = {
      method,
      path: url.pathname + url.search,
      headers: { host: url.host, 'user-agent': `chora-manifest/${version}`, accept: '*/*', ...headers, ...length },
      createConnection: () =>
        withTidyHeads(attempt.connect(url.protocol === 'https:', 'http/1.1', endpointOfUrl(url)), maxHeaderBytes),
      maxHeaderSize: maxHeaderBytes,
      // Shell scripts end their lines with a bare line feed. Lenient parsing is safe here: a connection has one request,
      // and nothing is forwarded.
      insecureHTTPParser: true,
    };
    const outgoing = request(options, (response) => resolve(response.on('error', () => {})));
    outgoing.on('error', fail).end(body);
  });
}

/** Status 429 is only a warning, because the instance runs and merely has too much to do. */
export function resultOfStatus({ statusCode = 0 }: IncomingMessage): CheckResult {
  const status = statusCode >= 200 && statusCode < 300 ? 'passing' : statusCode === 429 ? 'warning' : 'critical';
  return { status, output: `HTTP ${statusCode}` };
}

/** Adds the response to a result. An error page can repeat the request in any encoding, so a check with secrets shows none. */
function withResponse(result: CheckResult, { target, headers, body }: Check, response: Buffer): CheckResult {
  const { pathname, search } = new URL(target);
  const text = response.toString().trim();
  if (text === '' || search || body || hasSecretHeaders(headers)) return result;
  const shown = pathname === '/' ? text : text.replaceAll(pathname, '/…');
  return { ...result, output: asOutput(`${result.output}: ${shown}`) };
}

/** Removes what `showsResponse` has added to the output of an HTTP check. */
export function withoutResponse(output: string): string {
  return output.replace(/^(HTTP \d+[^:]*):.*/s, '$1');
}

export async function probeHttp(
  check: Check,
  attempt: Attempt,
  { showsResponse }: ProbeOptions = {},
): Promise<CheckResult> {
  const response = await fetchHead(check.target, check, attempt);
  const start: Buffer[] = [];
  // The probe reads a short body to its end. Otherwise the target may log a broken connection each time.
  await new Promise((resolve) => {
    let bytes = 0;
    if (!response.complete) setTimeout(resolve, bodyMs);
    response.once('close', resolve).on('data', (chunk: Buffer) => {
      if (showsResponse && bytes < maxOutputBytes) start.push(chunk);
      bytes += chunk.length;
      if (bytes >= maxResponseBytes) response.destroy();
    });
  });
  const result = withRedirect(resultOfStatus(response), response.redirect, check);
  // The body of a passing check often has a time or a counter, and each change of an output is a write to the registry.
  const isShown = showsResponse && result.status !== 'passing' && !response.redirect?.hasLeftOrigin;
  return isShown ? withResponse(result, check, Buffer.concat(start)) : result;
}
