/** Returns the certificates in a PEM text, without the keys and comments between them. */
export function splitCertificates(pem: string): string[] {
  return pem.match(/-----BEGIN CERTIFICATE-----[^-]+-----END CERTIFICATE-----/g) ?? [];
}

/**
 * Returns the TLS options with which each certificate in `ca` is trusted, as in Go's programs. By default, Node.js
 * trusts an intermediate CA only together with its root. The root and its other intermediates do not become trusted.
 */
export function trusting<Ca>(ca: Ca): { readonly ca: Ca; readonly allowPartialTrustChain: boolean } {
  return { ca, allowPartialTrustChain: Boolean(ca) };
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
