import { decodeJwt } from 'jose';
import { shortLine } from '../../../shared/base/text/printable.ts';

/**
 * Returns the issuer that a token claims, without verification. For a JWT-SVID without an issuer, this is its trust domain.
 * The result is `null` if the token is not a JWT or names no issuer.
 */
export function parseClaimedIssuer(token: string): string | null {
  try {
    const { iss, sub = '' } = decodeJwt(token);
    const issuer: unknown = iss ?? /^spiffe:\/\/[^/]+/.exec(sub)?.[0];
    return typeof issuer === 'string' ? issuer : null;
  } catch {
    return null;
  }
}

/**
 * Explains a token that counted as no token. Call it only when the request is refused anyway, because a JWT of an unknown
 * issuer can be meant for a proxy in front of the registry.
 * @returns `null` unless the token is a JWT that names an issuer
 */
export function unknownIssuerText(token: string | null): string | null {
  const issuer = parseClaimedIssuer(token ?? '');
  if (issuer === null) return null;
  return `The token is a JWT of the issuer "${shortLine(issuer, 200)}", which is not in jwt-issuers. Add a rule with exactly this issuer, or use another token.`;
}
