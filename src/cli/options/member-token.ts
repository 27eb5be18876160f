import { type FetchOptions, request } from '../../client/rest/requests.ts';
import type { IdentityRecord } from '../../shared/model/access/token-service.ts';
import type { RegistryError } from '../../shared/replicated/errors.ts';
import { httpClient } from './command-transport.ts';

/**
 * Whether a member has refused a request for lack of a token. `details.node` distinguishes the 401 of a member from
 * the 401 of a proxy or another program.
 */
export function asksForToken({ code, details }: RegistryError): boolean {
  return code === 'unauthorized' && details?.node !== undefined;
}

/**
 * Asks a member which identity and rights the token in `options` has.
 * @throws RegistryError
 */
export async function identityAt(address: string, options: FetchOptions): Promise<IdentityRecord> {
  const url = address.replace(/(\/v1)?\/*$/, '');
  const { body } = await request(
    url,
    { method: 'GET', path: '/v1/whoami', returns: ['kind'] },
    { ...options, httpClient },
  );
  return body as IdentityRecord;
}

/**
 * Asks the members anonymously whether a command needs a token. The token from a member's configuration is sent only if
 * it is needed, because the user has not asked for that, and the admin token gives access to the cluster secret.
 * @returns `null` if no member has responded
 */
export function needsToken(
  addresses: readonly string[],
  isForWrites: boolean,
  options: FetchOptions,
): Promise<boolean | null> {
  const ending = new AbortController();
  const ask = (address: string): Promise<boolean> =>
    identityAt(address, { ...options, signal: ending.signal }).then(
      ({ write }) => isForWrites && write.length === 0,
      (error: RegistryError) => asksForToken(error) || Promise.reject(error),
    );
  return Promise.any(addresses.map(ask))
    .catch(() => null)
    .finally(() => ending.abort());
}
