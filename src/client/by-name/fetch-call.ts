/** Sends the attempts of one call with `fetch`. */

import { refusalHeader, refusalStatus } from '../../model/served-as.ts';
import type { Balancer, Target } from './balancer.ts';
import { BalancedCall } from './call.ts';
import { FetchAttempt, type Send } from './fetch-attempt.ts';
import { type Hop, isFollowing, rewriteLocation } from './fetch-redirects.ts';
import { factsOf, isBrowser, isStream, networkError, withMark } from './fetch-requests.ts';
import { isUnseen, type Outcome } from './outcomes.ts';
import { StreamedBody } from './streamed-body.ts';

export async function callService(balancer: Balancer, hop: Hop, send: Send, limitMs: number): Promise<Response> {
  const { url: named, init } = hop;
  const headers = init.headers instanceof Headers || !init.headers ? init.headers : new Headers(init.headers);
  // A service without instances leaves the stream untouched.
  let stream: StreamedBody | undefined;
  const call = new BalancedCall(
    balancer,
    factsOf(named, init, headers, isStream(init.body) ? () => !!stream?.isUsed() : undefined),
  );
  const repeatsAfter = (outcome: Outcome, session?: string | null): boolean => {
    if (!isUnseen(outcome)) stream?.markUsed();
    return call.repeatsAfter(outcome, session);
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
    const attempt = new FetchAttempt(url, attemptOptions(init, headers, target, stream));
    let response: Response;
    try {
      response = await attempt.send(send, limitMs);
    } catch (error) {
      const outcome = stream?.hasFailed ? 'cancelled' : attempt.outcomeOf(error, isFirst);
      if (init.signal?.aborted) call.end(outcome);
      else if (repeatsAfter(outcome)) continue;
      stream?.cancel(error);
      throw error;
    }
    const isRefused = response.status === refusalStatus && response.headers.get(refusalHeader) === markFor(target);
    const repeats = repeatsAfter(isRefused ? 'misdirected' : response.status, response.headers.get('mcp-session-id'));
    if (!repeats && !isRefused) {
      rewriteLocation(response, named, url, target);
      return response;
    }
    response.body?.cancel().catch(() => {});
    if (repeats) continue;
    const error = networkError(`${new URL(url).host} no longer serves ${target.mark}.`, 'ECONNREFUSED');
    stream?.cancel(error);
    throw error;
  }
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
  const init = withMark(given, headers, markFor(target));
  // A browser hides the Location of a redirect, so only the browser itself can follow it.
  if (!isBrowser || !(isFollowing(init) || init.redirect === 'error')) init.redirect = 'manual';
  if (stream) init.body = stream.open();
  return init;
}
