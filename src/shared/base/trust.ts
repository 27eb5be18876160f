import type { ConnectionOptions } from 'node:tls';
import { withoutBrackets } from './text/brackets.ts';

/** Returns the certificates in a PEM text, without the keys and comments between them. */
export function splitCertificates(pem: string): string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

export interface ClientTlsOptions<Ca> extends Pick<ConnectionOptions, 'servername' | 'checkServerIdentity'> {
  readonly ca: Ca;
  readonly allowPartialTrustChain: boolean;
}

/**
 * Returns the TLS options with which a client checks a server as Go's programs do.
 * @param ca each of these certificates is trusted. By default, Node.js trusts an intermediate CA only together with its
 *   root. The root and its other intermediates do not become trusted
 * @param serverName the host name or IP address that the certificate must have, in place of the host of the connection
 */
export function clientTlsOptions<Ca>(ca: Ca, serverName?: string): ClientTlsOptions<Ca> {
  const trust = { ca, allowPartialTrustChain: Boolean(ca) };
  if (!serverName) return trust;
  const name = withoutBrackets(serverName);
  if (process.getBuiltinModule('node:net').isIP(name) === 0) return { ...trust, servername: name };
  // TLS does not allow an IP address as the name of a server (RFC 6066, section 3), so Node.js refuses to send one.
  const { checkServerIdentity } = process.getBuiltinModule('node:tls');
  return { ...trust, servername: '', checkServerIdentity: (_, certificate) => checkServerIdentity(name, certificate) };
}

/** Returns the sentences to append to a TLS error about the dates of a certificate, or '' for any other error. */
export function datesAdvice(codeOrMessage: string): string {
  if (/CERT_HAS_EXPIRED|certificate has expired/.test(codeOrMessage)) {
    return ' Its certificate or CA has expired by the clock of this machine. Check the clocks of both machines, and renew what has expired.';
  }
  return /CERT_NOT_YET_VALID|certificate is not yet valid/.test(codeOrMessage)
    ? ' Its certificate or CA is not valid yet by the clock of this machine. Check the clocks of both machines.'
    : '';
}
