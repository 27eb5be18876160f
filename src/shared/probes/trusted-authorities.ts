import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { rootCertificates } from 'node:tls';
import { splitCertificates } from '../base/trust.ts';

/** Where Debian, Red Hat, SUSE, Alpine and macOS keep the CAs that the system trusts. */
const systemFiles = [
  '/etc/ssl/ca-bundle.pem',
  '/etc/ssl/cert.pem',
  '/etc/pki/ca-trust/extracted/pem/tls-ca-bundle.pem',
];
const systemDirectories = ['/etc/ssl/certs', '/etc/pki/tls/certs'];

/**
 * Returns the CAs that Node.js trusts, and those of the system's trust store, in PEM format. As in OpenSSL, the variables
 * `SSL_CERT_FILE` and `SSL_CERT_DIR` name another store.
 */
export function trustedAuthorities(): string[] {
  const { SSL_CERT_FILE: file, SSL_CERT_DIR: directories, NODE_EXTRA_CA_CERTS: extra } = process.env;
  const filesIn = (directory: string) => orNone(() => readdirSync(directory).map((name) => join(directory, name)));
  const files = [
    ...(file ? [file] : systemFiles),
    ...(directories ? directories.split(':') : systemDirectories).flatMap(filesIn),
    ...(extra ? [extra] : []),
  ];
  const all = [...rootCertificates, ...files.flatMap(certificatesIn)];
  // Most certificates occur several times, and parsing one is slow.
  return [...new Map(all.map((pem) => [pem.replace(/\s/g, ''), pem])).values()];
}

function certificatesIn(file: string): readonly string[] {
  return orNone(() => splitCertificates(readFileSync(file, 'latin1')));
}

/** Each system has only some of the paths. */
function orNone(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
