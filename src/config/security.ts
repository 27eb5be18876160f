import type { AnonymousRight } from '../model/tokens.ts';
import type { MemberOptions } from './member-options.ts';

/** What follows from `secure` and its parts. A part that is given wins over the switch. */

type TlsOptions = Pick<MemberOptions, 'secure' | 'tls' | 'tlsCert' | 'allowsPlaintext'>;

/** Where the certificate of the client ports comes from. */
export function tlsOf({ secure, tls, tlsCert }: TlsOptions): 'files' | 'auto' | 'off' {
  return tlsCert ? 'files' : tls || (secure ? 'auto' : 'off');
}

/** Clients that still use plaintext must find the other members, so `https` comes last. */
export function schemeOf(options: TlsOptions): 'http' | 'https' {
  return tlsOf(options) === 'off' || options.allowsPlaintext ? 'http' : 'https';
}

export function anonymousOf({ anonymous, secure, authTokens }: MemberOptions): AnonymousRight {
  return anonymous || (secure ? 'none' : authTokens ? 'read' : 'write');
}

/** The CA and the admin token come from it. */
export function needsClusterSecret(options: MemberOptions): boolean {
  return options.secure || tlsOf(options) === 'auto' || ['none', 'read'].includes(options.anonymous);
}
