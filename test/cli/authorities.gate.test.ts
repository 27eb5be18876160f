import { execFileSync } from 'node:child_process';
import { rootCertificates } from 'node:tls';
import { expect, test } from 'vitest';
import { issue } from '../agent/issued-certificates.ts';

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

test("a command with the cluster secret trusts the system's CAs under NODE_USE_SYSTEM_CA", () => {
  const company = issue('company-ca');
  const program = `process.stdout.write((await import('./src/cli/options/authorities.ts')).authoritiesWith(['${'s'.repeat(32)}']))`;
  const env = { SSL_CERT_FILE: company.file, NODE_USE_SYSTEM_CA: '1' };
  const trusted = execFileSync(process.execPath, ['--input-type=module', '--eval', program], { env, encoding: 'utf8' });
  expect(trusted.replace(/\s/g, '')).toContain(company.cert.replace(/\s/g, ''));
});
