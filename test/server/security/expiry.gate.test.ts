import { writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { pino } from 'pino';
import { expect, onTestFinished, test, vi } from 'vitest';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { certificateGauges } from '../../../src/server/security/certificate-expiry.ts';
import { tlsFromFiles } from '../../../src/server/security/client-tls.ts';
import type { Finding } from '../../../src/shared/model/advice/findings.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { newKey, saved, served } from './jwt/issuer.ts';
import { adminToken, type Secured, startSecured, temporaryDirectory } from './secured.ts';

const dayMs = 86_400_000;

/** Returns a certificate that is valid for 37 days, of which `days` are left. */
function endingIn(days: number) {
  const now = vi.spyOn(Date, 'now').mockReturnValue(Date.now() + (days - 30) * dayMs);
  const pair = issueClientPortCertificate(clusterSecret, ['127.0.0.1']);
  now.mockRestore();
  return pair;
}

function certificateFiles() {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const [tlsCert, tlsKey] = [join(path, 'cert'), join(path, 'key')];
  const write = (...daysLeft: readonly number[]) => {
    const chain = daysLeft.map(endingIn);
    writeFileSync(tlsCert, chain.map(({ cert }) => cert).join(''));
    writeFileSync(tlsKey, chain[0]?.key ?? '');
  };
  return { tlsCert, tlsKey, write };
}

async function started(flags = {}) {
  const member = await startSecured(flags);
  onTestFinished(() => member.stop());
  return member;
}

const findingsAt = async ({ ask }: Secured): Promise<Finding[]> =>
  (await ask(adminToken, 'GET', '/v1/cluster')).body.findings;
const metricsAt = async ({ ask }: Secured): Promise<string> => (await ask(adminToken, 'GET', '/v1/metrics')).body;
const patiently = { interval: 200 };

test('a member reports a certificate of its chain that expires soon, until the files are replaced', async () => {
  const { tlsCert, tlsKey, write } = certificateFiles();
  write(30, 1);
  const member = await started({ 'tls-cert': tlsCert, 'tls-key': tlsKey });
  expect(await findingsAt(member)).toMatchObject([
    { code: 'certificate-expiring', message: expect.stringMatching(/^Certificate 2 in the TLS chain/) },
  ]);
  expect(await metricsAt(member)).toContain('\nmanifest_certificate_expiring 1');
  write(30);
  await expect.poll(() => findingsAt(member), patiently).toEqual([]);
  expect(await metricsAt(member)).toContain('\nmanifest_certificate_expiring 0');
});

test('a certificate is logged once when it expires soon and once when it has expired, even without connections', () => {
  const files = certificateFiles();
  files.write(30);
  vi.useFakeTimers({ toFake: ['Date'] });
  onTestFinished(() => void vi.useRealTimers());
  const lines: string[] = [];
  const logger = pino({}, { write: (line) => void lines.push(JSON.parse(line).msg) });
  const tls = tlsFromFiles({ ...files, allowsPlaintext: false }, logger);
  const expiringAfter = (days: number) => {
    vi.setSystemTime(Date.now() + days * dayMs);
    return certificateGauges(tls.chain()).certificate_expiring;
  };
  expect([20, 9.5, 0.1, 0.5, 0.1].map(expiringAfter)).toEqual([0, 1, 1, 1, 1]);
  expect(lines).toEqual([expect.stringContaining('expires soon'), expect.stringContaining('has expired')]);
});

test('a token that expires in use is reported without its name, until it is deleted', async () => {
  const member = await started();
  await member.create('unused', { valid_seconds: 60 });
  await member.ask(await member.create('payroll', { valid_seconds: 60 }), 'GET', '/v1/services');
  const tokens = () => member.member.registry.tokens.list();
  await expect.poll(async () => (await tokens())[0]?.last_used_at, patiently).toBeTypeOf('string');
  expect(await findingsAt(member)).toEqual([]);
  vi.useFakeTimers({ toFake: ['Date'], now: Date.now() + 70_000 });
  onTestFinished(() => void vi.useRealTimers());
  const findings = await findingsAt(member);
  expect(findings).toMatchObject([{ code: 'tokens-expired' }]);
  const metrics = await metricsAt(member);
  expect(metrics).toContain('\nmanifest_tokens_expiring 1');
  expect(JSON.stringify(findings) + metrics).not.toContain('payroll');
  await member.remove('payroll');
  expect(await findingsAt(member)).toEqual([]);
});

test('a member reports an issuer whose keys it cannot load', async () => {
  const { path, remove } = temporaryDirectory();
  onTestFinished(remove);
  const rule = { issuer: 'https://issuer.test', audience: 'manifest', keys: join(path, 'none'), claims: { sub: 'a' } };
  const member = await started({ 'jwt-issuers': JSON.stringify([rule]) });
  await expect
    .poll(() => findingsAt(member), patiently)
    .toMatchObject([{ code: 'issuer-without-keys', message: expect.stringContaining(rule.issuer) }]);
  expect(await metricsAt(member)).toContain('\nmanifest_jwt_issuers_without_keys 1');
});

test('a member reports keys that it can no longer renew, and a client secret that it lacks', async () => {
  const [key, next] = [await newKey('old'), await newKey('new')];
  const keys = saved({ keys: [key.jwk] });
  const rule = { issuer: 'https://issuer.test', 'client-id': 'ui', keys, claims: { sub: 'a' } };
  const member = await started({
    'jwt-issuers': JSON.stringify([{ ...rule, 'client-secret-file': `${keys}.absent` }]),
  });
  await expect.poll(() => findingsAt(member), patiently).toMatchObject([{ code: 'issuer-without-secret' }]);
  writeFileSync(keys, 'no keys');
  // A token with an unknown key makes the member read the keys again.
  await member.ask(await next.sign({ iss: rule.issuer }), 'GET', '/v1/whoami');
  expect(await findingsAt(member)).toMatchObject([{ code: 'issuer-keys-outdated' }, { code: 'issuer-without-secret' }]);
});

test('a member reports the keys of a rule for as long as their server is down', async () => {
  const [key, unknown] = [await newKey('known'), await newKey('unknown')];
  let response: object | number = { keys: [key.jwk] };
  const rule = { issuer: 'https://issuer.test', audience: 'manifest', claims: { sub: 'someone' } };
  const rules = [saved(response), await served(() => response)].map((keys) => ({ ...rule, keys }));
  const member = await started({ 'jwt-issuers': JSON.stringify(rules) });
  const findingsAfterRenewal = async () => {
    await member.ask(await unknown.sign({ iss: rule.issuer }), 'GET', '/v1/whoami');
    return findingsAt(member);
  };
  expect(await findingsAfterRenewal()).toEqual([]);
  response = 503;
  const message = expect.stringMatching(/issuer.test \(rule 2\), .* check the issuer and the connection/);
  expect(await findingsAfterRenewal()).toMatchObject([{ code: 'issuer-keys-outdated', message }]);
  response = { keys: [key.jwk] };
  expect(await findingsAfterRenewal()).toEqual([]);
});
