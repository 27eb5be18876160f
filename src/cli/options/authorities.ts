import { readFileSync } from 'node:fs';
import { rootCertificates } from 'node:tls';
import { clientAuthorities } from '../../transport/tls/client-certificates.ts';

/** The CA of a cluster, and those that Node.js trusts anyway: a member or a proxy can have a certificate of its own. */
export function authoritiesWith(secrets: readonly string[]): string {
  return [clientAuthorities(secrets), ...rootCertificates, extraCertificates()].join('\n');
}

function extraCertificates(): string {
  try {
    return readFileSync(process.env.NODE_EXTRA_CA_CERTS ?? '', 'utf8');
  } catch {
    // Node.js has warned if the variable is set.
    return '';
  }
}
