/** Sends the attempts of one call with `fetch`. */

import { refusalHeader, refusalStatus } from '../../shared/model/served-as.ts';
import { directDispatcher } from '../calls/dispatchers.ts';
import type { Target } from './balancer.ts';
import { BalancedCall } from './call.ts';
import type { CalledService } from './called-services.ts';
import { FetchAttempt, type Send } from './fetch-attempt.ts';
import { type Hop, isFollowing, isRedirected, rewriteLocation } from './fetch-redirects.ts';
import { factsOf, isBrowser, isStream, networkError, withBlockedPort, withMark } from './fetch-requests.ts';
import { isRedirect, isShortage, isUnseen, type Outcome } from './outcomes.ts';
import { explainShortage } from './shortages.ts';
import { StreamedBody } from './streamed-body.ts';

export function callService(service: CalledService, hop: Hop, send: Send, limitMs: number): Promise<Response> {
  const { method } = hop.init;
  const redirect = hop.address === undefined ? service.redirects.take(hop.url, method) : undefined;
  if (!redirect) return sendAttempts(service, hop, send, limitMs);
  return sendAttempts(service, { ...hop, address: redirect.address }, send, limitMs).finally(() =>
    service.redirects.release(redirect, method),
  );
}

async function sendAttempts(service: CalledService, hop: Hop, send: Send, limitMs: number): Promise<Response> {
  const { url: named, init, address } = hop;
  const headers = init.headers instanceof Headers || !init.headers ? init.headers : new Headers(init.headers);
  // A service without instances leaves the stream untouched.
  let stream: StreamedBody | undefined;
  const facts = factsOf(named, init, headers, isStream(init.body) ? () => !!stream?.isUsed() : undefined);
  const call = new BalancedCall(
    service.balancer,
    address === undefined ? facts : { ...facts, address, outsiders: service.outsidersFor(address) },
  );
  const repeatsAfter = (outcome: Outcome, received?: Headers): boolean => {
    if (!isUnseen(outcome)) stream?.markUsed();
    const location = isRedirect(outcome) ? received?.get('location') : null;
    return call.repeatsAfter(outcome, received?.get('mcp-session-id'), location);
  };
  const continuesAfter = async (outcome: Outcome): Promise<boolean> => {
    if (!init.signal?.aborted) return repeatsAfter(outcome) || resumes(call, service, init.signal);
    call.end(outcome);
    return false;
  };
  try {
    if (isStream(init.body)) stream = new StreamedBody(init.body);
  } catch (error) {
    call.end('cancelled');
    throw error;
  }
  for (let isFirst = true; ; isFirst = false) {
    const { target } = call;
    const url = call.url(named.pathname, named.search.slice(1));
    const attempt = new FetchAttempt(url, attemptOptions(init, headers, target, stream), questionFor(call, service));
    let response: Response;
    try {
      response = await attempt.send(send, limitMs);
    } catch (error) {
      const outcome = stream?.hasFailed ? 'cancelled' : attempt.outcomeOf(error, isFirst);
      if (await continuesAfter(outcome)) continue;
      if (isShortage(outcome)) explainShortage(error, outcome, service.balancer.name);
      throw failure(withBlockedPort(error, url), init, stream);
    }
    const isRefused = response.status === refusalStatus && response.headers.get(refusalHeader) === markFor(target);
    if (!isRefused && !repeatsAfter(response.status, response.headers)) {
      nameLocation(service, response, hop, url, target);
      return response;
    }
    response.body?.cancel().catch(() => {});
    if (!isRefused || (await continuesAfter('misdirected'))) continue;
    throw failure(networkError(`${new URL(url).host} no longer serves ${target.mark}.`, 'ECONNREFUSED'), init, stream);
  }
}

/** Returns the function that says whether a waiting attempt must leave a frozen instance. */
function questionFor(call: BalancedCall, service: CalledService): (() => boolean) | undefined {
  return call.isSafe ? () => service.hasLost(call.target) && call.mayMoveOn : undefined;
}

function nameLocation(service: CalledService, response: Response, hop: Hop, requested: string, target: Target): void {
  const renamed = rewriteLocation(response, hop.url, requested, target);
  // A created resource belongs to the whole service.
  if (renamed && response.status !== 201 && !isRedirected(response, hop.init))
    service.redirects.note(renamed, target.address, response.status);
}

async function resumes(call: BalancedCall, service: CalledService, signal: RequestInit['signal']): Promise<boolean> {
  if (!call.mayResume) return false;
  await service.readAgain(signal);
  return !signal?.aborted && call.resumes();
}

/** Returns the error with which a call ends, and ends the reading of its body. */
function failure(error: unknown, { signal }: RequestInit, stream: StreamedBody | undefined): unknown {
  const reason = signal?.aborted ? signal.reason : error;
  stream?.cancel(reason);
  return reason;
}

/** The header would cause a preflight request in a browser. */
function markFor({ mark }: Target): string | undefined {
  return isBrowser ? undefined : mark;
}

function attemptOptions(
  given: RequestInit,
  headers: Headers | undefined,
  target: Target,
  stream: StreamedBody | undefined,
): RequestInit {
  const init: RequestInit & { dispatcher?: unknown } = withMark(given, headers, markFor(target));
  const dispatcher = init.dispatcher ? undefined : directDispatcher();
  if (dispatcher) Object.assign(init, { dispatcher });
  // A browser hides the Location of a redirect, so only the browser itself can follow it.
  if (!isBrowser || !(isFollowing(init) || init.redirect === 'error')) init.redirect = 'manual';
  if (stream) init.body = stream.open();
  return init;
}
