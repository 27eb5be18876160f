import { failureOf } from '../../client/rest/requests.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { token } from '../access/session.ts';
import { hasLeader, respondingUrl } from '../live/freshness.ts';
import { registryUrl } from '../registry-url.ts';

const timeoutMs = 15_000;

/**
 * Sends a request for keys or sessions to the member that served this page. `askMember` cannot do that, because Consul's
 * API has errors in plain text, and 64-bit numbers that `JSON.parse` would round.
 * @param path the path below `/v1/`, with its query
 * @returns the JSON text of the result, even for a failed transaction. It is empty if a read has found nothing.
 * @throws RegistryError
 */
export async function askConsul(method: 'GET' | 'PUT', path: string, body: string | null = null): Promise<string> {
  const url = registryUrl();
  const headers: HeadersInit = token.value === null ? {} : { authorization: `Bearer ${token.value}` };
  const signal = AbortSignal.timeout(timeoutMs);
  const { response, text } = await fetch(`${url}/v1/${path}`, { method, headers, body, signal, redirect: 'manual' })
    .then(async (response) => ({ response, text: await response.text() }))
    .catch((error) => Promise.reject(failureOf(url, error, timeoutMs)));
  const { status } = response;
  const type = response.headers.get('content-type') ?? '';
  if ((status === 200 || status === 409) && type.startsWith('application/json')) return text;
  if (status === 404 && response.headers.has('x-consul-index')) return '';
  if (status === 404 && type.startsWith('application/json')) {
    const advice = 'Only members have keys and sessions. If this is a gateway, open the web UI of a member.';
    throw new RegistryError('not_found', advice);
  }
  const message = type.startsWith('text/plain') ? text.slice(0, 500) : `${url} responded with status ${status}.`;
  if (status === 404 || status === 501) throw new RegistryError('not_found', message);
  // Consul's API has the status 500 both for a write that was not begun and for a write whose result is unknown.
  throw new RegistryError(status >= 500 ? 'outcome_unknown' : 'invalid_parameter', message);
}

/** Returns the query parameter that lets a member without a leader respond from its own state, or an empty text. */
export function freshness(): string {
  return hasLeader.peek() ? '' : 'stale';
}

/** Explains why keys or sessions cannot be read. */
export function readFailureText(error: unknown): string {
  if (respondingUrl.value === registryUrl()) return errorText(error);
  return `The member that served this page has failed, and other members show no keys or sessions to this page. Open ${respondingUrl.value}/ui/ instead.`;
}
