import { getCACertificates } from 'node:tls';
import { clientAuthorities } from '../../consensus/transport/tls/client-certificates.ts';

/**
 * Returns the CA of the cluster together with the CAs that Node.js trusts by default, because a member or a proxy can
 * have a certificate from another CA.
 */
export function authoritiesWith(secrets: readonly string[]): string {
  // With `--use-openssl-ca`, the default list lacks the bundled CAs.
  const usual = new Set([...getCACertificates('bundled'), ...getCACertificates('default')]);
  return [clientAuthorities(secrets), ...usual].join('\n');
}
