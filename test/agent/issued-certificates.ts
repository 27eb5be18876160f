import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { temporaryDirectory } from './forward/bench.ts';

export interface Issued {
  readonly file: string;
  /** The certificate, followed by those of its issuers. */
  readonly cert: string;
  readonly key: string;
}

/** @param name a name that ends with "-ca" gives a CA */
export function issue(name: string, issuer?: Issued, days = 365, names = 'IP:127.0.0.1'): Issued {
  const file = join(temporaryDirectory(), name);
  const openssl = (words: string) => execFileSync('openssl', words.split(' '), { stdio: 'pipe' });
  const extension = name.endsWith('-ca') ? 'basicConstraints=critical,CA:TRUE' : `subjectAltName=${names}`;
  const key = `-nodes -newkey ec -pkeyopt ec_paramgen_curve:P-256 -keyout ${file}.key`;
  openssl(`req -new ${key} -subj /CN=${name} -addext ${extension} -out ${file}.csr`);
  const signer = issuer ? `-CA ${issuer.file} -CAkey ${issuer.file}.key` : `-key ${file}.key`;
  openssl(`x509 -req -in ${file}.csr ${signer} -copy_extensions copy -days ${days} -out ${file}`);
  return { file, cert: readFileSync(file, 'utf8') + (issuer?.cert ?? ''), key: readFileSync(`${file}.key`, 'utf8') };
}
