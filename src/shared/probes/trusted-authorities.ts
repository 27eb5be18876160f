import { getCACertificates } from 'node:tls';

/** Returns the CAs that Node.js trusts, and those of the system's trust store, in PEM format. */
export function trustedAuthorities(): string[] {
  const all = (['bundled', 'extra', 'system'] as const).flatMap((store) => getCACertificates(store));
  // Most certificates are in two stores, with different line breaks, and parsing one is slow.
  return [...new Map(all.map((pem) => [pem.replace(/\s/g, ''), pem])).values()];
}
