import type { Check } from '../replicated/checks/checks.ts';
import type { Attempt } from './attempt.ts';
import { fetchHead, type HttpResponse, maxResponseBytes } from './http-probe.ts';
import { jsonIn } from './mcp-replies.ts';
import { publicHeaders } from './redirects.ts';

/** These headers only select the server or the form of its response. Any other header can hold a key. */
const harmlessHeaders = [
  ...publicHeaders,
  ...[
    'accept-encoding',
    'cache-control',
    'host',
    'mcp-protocol-version',
    'origin',
    'x-forwarded-host',
    'x-forwarded-proto',
  ],
];

export function hasCredentials({ headers = {} }: Check): boolean {
  return Object.keys(headers).some((name) => !harmlessHeaders.includes(name.toLowerCase()));
}

/**
 * Whether the response asks for a login with OAuth, as MCP specifies it. A server names its OAuth metadata in the header
 * `WWW-Authenticate`, or serves it at a well-known path. Any other 401 can come from a proxy whose server is down.
 */
export async function asksForLogin(response: HttpResponse, check: Check, attempt: Attempt): Promise<boolean> {
  if (response.statusCode !== 401) return false;
  if (/\bresource_metadata\s*=/i.test(response.headers['www-authenticate'] ?? '')) return true;
  const { origin, pathname } = response.finalUrl;
  const requiredFields = new Map([
    [`oauth-protected-resource${pathname.replace(/\/$/, '')}`, 'resource'],
    ['oauth-protected-resource', 'resource'],
    // Revision 2025-03-26 has only this document.
    ['oauth-authorization-server', 'issuer'],
  ]);
  for (const [path, field] of requiredFields) {
    const document = await fetchHead(
      `${origin}/.well-known/${path}`,
      { headers: check.headers },
      attempt,
      response.redirect,
    );
    if (document.statusCode === 200 && (await jsonIn(document, maxResponseBytes))?.[field]) return true;
  }
  return false;
}
