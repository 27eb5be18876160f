import { forRestoreIn } from '../../member/backup/restore-file.ts';
import type { AnonymousRight } from '../../shared/model/access/token-service.ts';
import { endpointText } from '../../shared/replicated/endpoints.ts';
import { isEveryInterface } from './addresses.ts';
import type { MemberOptions } from './member-options.ts';

/** These functions derive the effective settings from `secure`. An explicit `tls` or `anonymous` has priority over `secure`. */

type AccessOptions = Pick<MemberOptions, 'anonymous' | 'secure' | 'authTokens'>;
type TlsOptions = Pick<MemberOptions, 'secure' | 'tls' | 'tlsCert' | 'allowsPlaintext'>;

/** Where the certificate of the client ports comes from. */
export function tlsOf({ secure, tls, tlsCert }: TlsOptions): 'files' | 'auto' | 'off' {
  return tlsCert ? 'files' : tls || (secure ? 'auto' : 'off');
}

/**
 * The scheme that a member advertises. It stays `http` while plaintext is allowed, because clients without TLS must still find
 * the other members.
 */
export function schemeOf(options: TlsOptions): 'http' | 'https' {
  return tlsOf(options) === 'off' || options.allowsPlaintext ? 'http' : 'https';
}

/** The URL at which a command on the member's machine reaches the member. */
export function ownUrlOf(options: MemberOptions): string {
  const { host, restPort } = options;
  return `${schemeOf(options)}://${endpointText({ host: isEveryInterface(host) ? 'localhost' : host, port: restPort })}`;
}

export function anonymousOf({ anonymous, secure, authTokens }: AccessOptions): AnonymousRight {
  return anonymous || (secure ? 'none' : authTokens ? 'read' : 'write');
}

/** Returns whether the member is secured only because it listens beyond loopback. */
export function isSecuredByDefault({ secure, isAccessChosen }: MemberOptions): boolean {
  return secure && !isAccessChosen;
}

/** Returns whether the member of a data directory had `secure` at its last start, or `undefined` if the directory does not say. */
export function wasSecured(dataDir: string): boolean | undefined {
  const recorded = forRestoreIn(dataDir);
  return recorded && recorded.options?.secure === true;
}

/** The flag and the variable that let clients without a token do this much. */
export function anonymousOptionFor(right: AnonymousRight): string {
  return `--anonymous ${right} (MANIFEST_ANONYMOUS=${right})`;
}

/** Names the option that keeps an open member as it is. `--anonymous read` would also make admin requests need a cluster secret. */
export function openOptionFor(right: AnonymousRight, { authTokens }: AccessOptions): string {
  return right === 'read' && authTokens !== null
    ? '--secure false (MANIFEST_SECURE=false), or --anonymous read together with a cluster secret'
    : anonymousOptionFor(right);
}

/** Whether the options need the CA or the admin token, which are derived from the cluster secret. */
export function needsClusterSecret(options: MemberOptions): boolean {
  return options.secure || tlsOf(options) === 'auto' || ['none', 'read'].includes(options.anonymous);
}
