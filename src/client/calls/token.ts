import { invalidParameter } from '../../shared/replicated/errors.ts';

export type TokenSource = string | (() => string | Promise<string>) | null | undefined;

/**
 * The token as it is sent. Files and secrets often end with a line break, which is removed.
 * @throws RegistryError `invalid_parameter`, without the token, if a header cannot contain it
 * @throws what the function throws
 */
export async function bearerToken(source: TokenSource): Promise<string | undefined> {
  const token = (typeof source === 'function' ? await source() : source)?.trim();
  if (!token) return undefined;
  if (/^[\x20-\x7e]+$/.test(token)) return token;
  throw invalidParameter(
    'authToken',
    'authToken contains a line break or another character that is not printable ASCII. Check how it was copied.',
  );
}
