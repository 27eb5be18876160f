import { formatList } from '../base/text/formats.ts';
import { asOutput } from '../model/checks/probe-results.ts';
import type { Check, CheckResult } from '../replicated/checks/checks.ts';

export type HttpRequest = Pick<Check, 'method' | 'headers' | 'body'>;

/** What the redirects of one request have done to it. */
export interface Redirect {
  /** The status of the first redirect. */
  readonly status: number;
  /** The method that a redirect has replaced with GET. */
  readonly lostMethod?: string | undefined;
  /** Whether the request has left the origin of the target, and so goes without the headers and the body of the check. */
  readonly hasLeftOrigin: boolean;
}

/** Any other header of a check can hold a secret, because a key can have any name. */
export const publicHeaders = ['accept', 'accept-language', 'content-type', 'user-agent'];

export function hasSecretHeaders(headers: Check['headers'] = {}): boolean {
  return Object.keys(headers).some((name) => !publicHeaders.includes(name.toLowerCase()));
}

/** Removes the headers and the body that the registration has configured. What the probe itself added, as for MCP, stays. */
export function withoutSecrets({ method, headers = {}, body }: HttpRequest, check: Check): HttpRequest {
  const configured = Object.keys(check.headers ?? {}).map((name) => name.toLowerCase());
  const isSecret = (name: string) => configured.includes(name) && !publicHeaders.includes(name);
  const kept = Object.entries(headers).filter(([name]) => !isSecret(name.toLowerCase()));
  return { method, headers: Object.fromEntries(kept), body: check.body === undefined ? body : undefined };
}

/**
 * Adds the redirect to the output of a failure. The output does not have the new URL, because that is text of the target,
 * which can hold a secret or differ at each probe.
 */
export function withRedirect<Result extends CheckResult>(
  result: Result,
  redirect: Redirect | undefined,
  { headers, body }: Check,
): Result {
  if (!redirect || result.status === 'passing') return result;
  const { status, lostMethod, hasLeftOrigin } = redirect;
  const losses = [
    ...(lostMethod ? [`turned ${lostMethod} into GET`] : []),
    ...(hasLeftOrigin && hasSecretHeaders(headers) ? ['dropped the headers of the check'] : []),
    ...(hasLeftOrigin && body !== undefined && !lostMethod ? ['dropped the body of the check'] : []),
  ];
  const place = hasLeftOrigin ? ' to another origin' : '';
  const effect = losses.length > 0 ? `, which ${formatList(losses)}. Make the final URL the target` : '';
  return { ...result, output: asOutput(`${result.output} after a redirect (HTTP ${status})${place}${effect}`) };
}
