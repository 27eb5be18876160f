import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { newKey, saved, served, trusting } from './issuer.ts';

const [key, next] = [await newKey('k'), await newKey('next')];
const keySet = { keys: [key.jwk] };
const rule = { audience: 'manifest', claims: { sub: 'someone' } };

async function problemOf(trusted: ReturnType<typeof trusting>): Promise<string | null | undefined> {
  await expect.poll(() => trusted.state()?.problem).not.toBeNull();
  return trusted.state()?.problem;
}

test.each([
  ['https://another.example', 'names the issuer "https://another.example"'],
  [undefined, 'names no issuer'],
])('an OpenID configuration with the issuer %s gives no keys', async (named, problem) => {
  const jwks_uri = await served(() => keySet);
  const issuer = await served(() => ({ issuer: named, jwks_uri }));
  const trusted = trusting([{ ...rule, issuer }]);
  expect((await trusted.identify(key.sign({ iss: issuer }))).refused).toBe('service_unavailable');
  expect(trusted.state()).toEqual({ issuer, hasKeys: false, isDown: false, problem: expect.stringContaining(problem) });
});

test.each([
  ['public keys', keySet, 404, true],
  ['keys that the issuer also serves, as Kubernetes does', 403, keySet, true],
  ['keys that need the token', 401, 404, false],
])('token-file is not sent to another origin with %s', async (_what, elsewhere, atIssuer, hasKeys) => {
  const received: unknown[] = [];
  const other = await served(({ headers }) => {
    received.push(headers.authorization);
    return elsewhere;
  });
  const issuer: string = await served(({ url, headers }) => {
    if (headers.authorization !== 'Bearer secret') return 401;
    return url === '/jwks' ? atIssuer : { issuer, jwks_uri: `${other}/jwks` };
  });
  const trusted = trusting([{ ...rule, issuer, 'token-file': saved('secret') }]);
  await trusted.identify(key.sign({ iss: issuer }));
  expect(new Set(received)).toEqual(new Set([undefined]));
  expect(trusted.state()).toMatchObject({ hasKeys, problem: hasKeys ? null : expect.stringContaining('set "keys"') });
});

test('token-file is sent to the URL in keys', async () => {
  const keys = await served(({ headers }) => (headers.authorization === 'Bearer secret' ? keySet : 401));
  const trusted = trusting([{ ...rule, issuer: 'cluster', keys, 'token-file': saved('secret') }]);
  expect((await trusted.identify(key.sign({ iss: 'cluster' }))).name).toBe('someone');
});

test('a token without kid works as soon as its key is published, and not before', async () => {
  const keys = saved(keySet);
  const trusted = trusting([{ ...rule, issuer: 'i', keys }]);
  const refusalOf = async (signer: typeof key) =>
    (await trusted.identify(signer.sign({ iss: 'i' }, { kid: undefined }))).refused;
  expect(await refusalOf(key)).toBeUndefined();
  writeFileSync(keys, JSON.stringify({ keys: [key.jwk, next.jwk] }));
  expect([await refusalOf(next), await refusalOf(await newKey('other'))]).toEqual([undefined, 'unauthorized']);
});

test.each([
  ['a-secret', 'Give a JWK set'],
  [{ keys: [null] }, 'Give a JWK set'],
  [{ keys: [{ ...key.jwk, use: 'x509-svid' }] }, 'no key that signs JWTs'],
  [{ 'b.example': Buffer.from(JSON.stringify(keySet)).toString('base64') }, 'The keys are for spiffe://b.example'],
])('the state explains the unusable file %#', async (content, expected) => {
  const trusted = trusting([{ ...rule, claims: { sub: '*' }, issuer: 'spiffe://a.example', keys: saved(content) }]);
  const problem = await problemOf(trusted);
  expect(problem).toContain(expected);
  expect(problem).not.toContain('a-secret');
  expect(trusted.state()).toMatchObject({ hasKeys: false, isDown: false });
});

test.each([503, 429])('the state follows an outage of the issuer with the status %i', async (status) => {
  let response: object | number = keySet;
  const trusted = trusting([{ ...rule, issuer: 'i', keys: await served(() => response) }]);
  const { isIssuerDown } = await trusted.identify(key.sign({ iss: 'i' }));
  response = status;
  await expect.poll(() => isIssuerDown?.()).toBe(true);
  expect(trusted.state()).toMatchObject({ hasKeys: true, isDown: true, problem: expect.stringContaining(`${status}`) });
  response = keySet;
  await expect.poll(() => isIssuerDown?.()).toBe(false);
  expect(trusted.state()).toMatchObject({ hasKeys: true, problem: null });
});
