import { partsOf } from '../../client/rest/requests.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { isSafeUrl } from '../config/security/jwt-issuers.ts';
import { fetchFromIssuer, isOutage } from './issuer-fetch.ts';

/** A step of the sign-in makes at most four requests, and the web UI waits 25 s for it. */
const timeoutMs = 5_000;

const maxResponseBytes = 256 * 1024;

export interface ProviderRequest {
  readonly method: string;
  readonly headers: Readonly<Record<string, string>>;
  readonly body?: URLSearchParams | undefined;
}

/**
 * Sends a request to an OpenID provider, with limits for the time and for the size of the response.
 * @param ca replaces the usual CAs
 * @throws RegistryError `service_unavailable`
 */
export async function fetchFromProvider(
  url: string,
  { method, headers, body }: ProviderRequest,
  ca: string | undefined,
): Promise<Response> {
  const signal = AbortSignal.timeout(timeoutMs);
  const sent = { method, headers, signal, ...(body && { body: body.toString() }) };
  try {
    if (!isSafeUrl(url)) throw new Error('the address does not begin with https://');
    const response = await fetchFromIssuer(url, sent, ca);
    const parts: Uint8Array[] = [];
    let bytes = 0;
    for await (const part of response.body ? partsOf(response.body, signal) : []) {
      bytes += part.length;
      if (bytes > maxResponseBytes) throw new Error(`the response has more than ${maxResponseBytes} bytes`);
      parts.push(part);
    }
    if (isOutage(response)) throw new Error(`status ${response.status}`);
    return new Response(bytes > 0 ? Buffer.concat(parts) : null, response);
  } catch (error) {
    const reason = errorText((error as Error).cause ?? error);
    throw new RegistryError(
      'service_unavailable',
      `The member cannot reach the provider at ${url} (${reason}). Try again later, or sign in with a token. If this lasts, an admin must check the provider, and "issuer" and "ca-file" in jwt-issuers.`,
    );
  }
}
