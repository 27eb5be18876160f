import { execFileSync } from 'node:child_process';
import { rootCertificates } from 'node:tls';
import { expect, test } from 'vitest';

test.each([
  ['a command', 'src/cli/options/authorities.ts', "authoritiesWith(['a-secret-of-a-cluster-that-only-tests-know'])"],
  ['a probe', 'src/shared/probes/trusted-authorities.ts', 'trustedAuthorities().join()'],
])('%s trusts the public CAs under --use-openssl-ca, even if the system has none', (_who, file, call) => {
  const program = `process.stdout.write((await import('./${file}')).${call})`;
  const env = { SSL_CERT_FILE: '/dev/null', SSL_CERT_DIR: '/dev/null' };
  const flags = ['--use-openssl-ca', '--input-type=module', '--eval', program];
  const trusted = execFileSync(process.execPath, flags, { env, encoding: 'utf8' });
  expect(rootCertificates.filter((pem) => !trusted.includes(pem)).length).toBe(0);
});
