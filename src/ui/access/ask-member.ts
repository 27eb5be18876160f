import { bearerToken } from '../../client/calls/token.ts';
import { type OutgoingRequest, request } from '../../client/rest/requests.ts';
import { errorText } from '../../shared/base/text/error-text.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { limitedReader, refusalIn } from '../live/refusal.ts';
import { registryUrl } from '../registry-url.ts';
import { beginSession, refuse, token } from './session.ts';

const timeoutMs = 10_000;

export const whoAmI = { method: 'GET', path: '/v1/whoami', returns: ['kind', 'name', 'write'] } as const;

/**
 * Sends a request to the member that served this page. Other members accept no writes from a page of another origin.
 * @throws RegistryError
 */
export async function askMember<Body>(rest: OutgoingRequest): Promise<Body> {
  const sent = token.value;
  try {
    return (await request(registryUrl(), rest, { authToken: sent ?? undefined, timeoutMs })).body as Body;
  } catch (error) {
    const refusal = refusalIn(error, sent !== null);
    if (refusal && sent === token.value) refuse(refusal);
    throw error;
  }
}

/** Asks whether the registry lets a caller read without a token. It may, as long as no member has refused that. */
export function allowsAnonymous(): Promise<boolean> {
  return request(registryUrl(), whoAmI, { timeoutMs }).then(
    () => true,
    (error) => refusalIn(error, false) === null,
  );
}

/** A member accepts 16 KB of headers. Many proxies accept only 8 KB, and nginx then responds with status 400. */
function isTooLong(authToken: string, error: unknown): boolean {
  if (authToken.length < 7_000 || !(error instanceof RegistryError)) return false;
  return error.code === 'payload_too_large' || [400, 431].includes(Number(error.details?.status));
}

/** Verifies a token, and signs this tab in with it. @throws Error that explains what is wrong with the token */
export async function signIn(text: string, isFromProvider = false): Promise<void> {
  const authToken = await bearerToken(text).catch(() => undefined);
  if (!authToken) throw new Error('This is not a token. Copy all of it again.');
  const identity = await request(registryUrl(), whoAmI, { authToken, timeoutMs }).then(
    ({ body }) => body as IdentityRecord,
    (error) => {
      if (isTooLong(authToken, error)) {
        throw new Error(
          `The token has ${Math.round(authToken.length / 1_024)} KB, which is too long for a request. It probably lists too many groups. An admin must let the provider send only the groups that Manifest needs, or use roles.`,
        );
      }
      throw new Error(refusalIn(error, true)?.reason ?? errorText(error));
    },
  );
  // A registry that allows anonymous callers ignores a text that does not look like one of its tokens.
  if (identity.kind === 'anonymous') throw new Error('The token is wrong.');
  if (identity.read_services) throw new Error(limitedReader.reason);
  beginSession({ token: authToken, identity, isFromProvider });
}
