import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { clientAuthorities } from '../../consensus/transport/tls/client-certificates.ts';

/**
 * Returns the CA of the cluster together with the CAs that Node.js trusts by default, because a member or a proxy can
 * have a certificate from another CA.
 */
export function authoritiesWith(secrets: readonly string[]): string {
  return [clientAuthorities(secrets), ...rootCertificates, extraCertificates()].join('\n');
}

function extraCertificates(): string {
  try {
    return readFileSync(process.env.NODE_EXTRA_CA_CERTS ?? '', 'utf8');
  } catch {
    // The variable is not set, or Node.js has already warned that the file cannot be read.
    return '';
  }
}
