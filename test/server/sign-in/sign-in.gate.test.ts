import { readFileSync } from 'node:fs';
import { createServer } from 'node:http';
import { describe, expect, it, onTestFinished } from 'vitest';
import { parse } from 'yaml';
import type { SignInAttempt } from '../../../src/shared/model/access/sign-in.ts';
import { freePorts } from '../../harness/cluster.ts';
import { waitFor } from '../../harness/wait-for.ts';
import { ca, startSecured } from '../security/secured.ts';
import { clientSecret, fileWith, listen, logIn, startMemberFor, startProvider } from './provider.ts';

/** Nobody listens at this address. The tests read the redirect to it, and do not follow the redirect. */
const registryUrl = 'http://127.0.0.1/registry';
const redirect_uri = `${registryUrl}/ui/`;

async function post(url: string, body: object) {
  const headers = { 'content-type': 'application/json' };
  const response = await fetch(url, { method: 'POST', headers, body: JSON.stringify(body) });
  const text = await response.text();
  expect(text).not.toContain(clientSecret);
  return { status: response.status, ...JSON.parse(text) };
}

async function setUp(fields: { 'client-id'?: string; 'client-secret-file'?: string | undefined } = {}, quirks = {}) {
  const provider = await startProvider(registryUrl, quirks);
  const member = await startMemberFor({ issuer: provider.issuer, ...fields });
  const client = { issuer: provider.issuer, client_id: fields['client-id'] ?? 'manifest', redirect_uri };
  const start = (changes = {}) => post(`${member.url}/sign-in/start`, { ...client, ...changes });
  const visit = async (): Promise<{ attempt: SignInAttempt; response: string }> => {
    const { url, attempt } = await start();
    return { attempt, response: (await logIn(url, 'biller')).search };
  };
  return { provider, member, start, visit, finish: (body: object) => post(`${member.url}/sign-in/finish`, body) };
}

describe('the sign-in through an OpenID provider', () => {
  it('can start at one member and finish at another, and uses a code only once', async () => {
    const { provider, member, visit, finish } = await setUp();
    const other = await startMemberFor({ issuer: provider.issuer });
    const callback = await visit();
    const { token } = await post(`${other.url}/sign-in/finish`, callback);
    const whoAmI = await fetch(`${member.url}/v1/whoami`, { headers: { authorization: `Bearer ${token}` } });
    expect(await whoAmI.json()).toMatchObject({ name: 'biller@example.com', write: ['billing'], admin: false });
    expect((await finish(callback)).message).toContain('The code has expired or was used before.');
    expect([...member.lines, ...other.lines].join()).not.toMatch(
      new RegExp(`${token}|${clientSecret}|${callback.attempt.code_verifier}`),
    );
  });

  it.each([
    ['the ID token', false],
    ['UserInfo', true],
  ])(
    'gives each group from %s its rights with the lines of the manual, and refuses other accounts',
    async (_source, hasClaimsOnlyAtUserInfo) => {
      const { issuer } = await startProvider(registryUrl, { hasClaimsOnlyAtUserInfo });
      const [, lines = ''] = /```yaml\n(.*?)```/s.exec(readFileSync('docs/sign-in.md', 'utf8')) ?? [];
      const own = lines
        .replaceAll('https://login.example.com', issuer)
        .replace('/etc/manifest/client-secret', fileWith(clientSecret));
      const { url } = await startMemberFor({}, { 'jwt-issuers': JSON.stringify(parse(own)['jwt-issuers']) });
      for (const [account, expected] of Object.entries({
        biller: { name: 'biller@example.com', write: ['billing'], admin: false },
        operator: { name: 'operator@example.com', admin: true },
        visitor: { error: 'forbidden' },
      })) {
        const { attempt, url: login } = await post(`${url}/sign-in/start`, {
          issuer,
          client_id: 'manifest',
          redirect_uri,
        });
        const { token } = await post(`${url}/sign-in/finish`, {
          attempt,
          response: (await logIn(login, account)).search,
        });
        const whoAmI = await fetch(`${url}/v1/whoami`, { headers: { authorization: `Bearer ${token}` } });
        expect(await whoAmI.json()).toMatchObject(expected);
      }
    },
  );

  it('works for a client without a secret', async () => {
    const { visit, finish } = await setUp({ 'client-id': 'public', 'client-secret-file': undefined });
    expect(await finish(await visit())).toMatchObject({ status: 200, token: expect.any(String) });
  });

  it('sends the secret in the body if the provider rejects it in the header', async () => {
    const { visit, finish } = await setUp({}, { rejectsSecretInHeader: true });
    expect(await finish(await visit())).toMatchObject({ status: 200, token: expect.any(String) });
  });

  it('trusts a private CA only if ca-file names it', async () => {
    // Another member serves as an HTTPS server. It has no OpenID configuration, which only a trusting client can see.
    const { url: issuer, stop } = await startSecured();
    onTestFinished(stop);
    for (const [fields, cause] of [
      [{}, 'cannot reach the provider'],
      [{ 'ca-file': fileWith(ca) }, 'no usable OpenID configuration'],
    ] as const) {
      const { url } = await startMemberFor({ issuer, ...fields });
      expect((await post(`${url}/sign-in/start`, { issuer, client_id: 'manifest', redirect_uri })).message).toContain(
        cause,
      );
    }
  });

  it('refuses another state, nonce, code verifier or issuer', async () => {
    const { visit, finish } = await setUp();
    for (const [field, cause] of [
      ['state', '"state"'],
      ['nonce', '"nonce"'],
      ['code_verifier', 'invalid_grant'],
    ] as const) {
      const { attempt, response } = await visit();
      const refusal = await finish({ attempt: { ...attempt, [field]: 'x'.repeat(43) }, response });
      expect(refusal).toMatchObject({ status: 403, message: expect.stringContaining(cause) });
    }
    const { attempt, response } = await visit();
    const refusal = await finish({ attempt, response: response.replace(/iss=[^&]+/, 'iss=other') });
    expect(refusal).toMatchObject({ status: 403, message: expect.stringContaining('"iss"') });
  });

  it('contacts no issuer that is not configured, and returns only to the web UI', async () => {
    const { start, visit, finish } = await setUp();
    const [port = 0] = await freePorts(1);
    let requests = 0;
    await listen(
      createServer((_request, response) => response.end(String(++requests))),
      port,
    );
    const issuer = `http://127.0.0.1:${port}`;
    const { attempt, response } = await visit();
    expect(await start({ issuer })).toMatchObject({ status: 400, field: 'issuer' });
    expect(await finish({ attempt: { ...attempt, issuer }, response })).toMatchObject({ status: 400, field: 'issuer' });
    expect(requests).toBe(0);
    expect(await start({ redirect_uri: `${registryUrl}/other?/ui/` })).toMatchObject({
      status: 400,
      field: 'redirect_uri',
    });
  });

  it('limits the exchanges of one address', async () => {
    const { start, finish } = await setUp();
    const { attempt } = await start();
    const results = await Promise.all(Array.from({ length: 21 }, () => finish({ attempt, response: '' })));
    expect(results.filter(({ status }) => status === 429)).toHaveLength(1);
  });

  it('names a wrong client secret, and a provider that is down', async () => {
    const { provider, start, visit, finish } = await setUp({ 'client-secret-file': fileWith('wrong') });
    expect((await finish(await visit())).message).toContain('check "client-id" and "client-secret-file"');
    provider.stop();
    await waitFor(
      async () => expect((await start()).message).toContain(`cannot reach the provider at ${provider.issuer}`) ?? true,
      { what: 'the error' },
    );
  });

  it.each([
    ['another issuer', { issuer: 'https://other.invalid' }, '"issuer" property does not match'],
    ['a script as its login page', { authorization_endpoint: 'javascript:alert(1)' }, 'authorization_endpoint is not'],
    ['too many bytes', { padding: 'x'.repeat(300_000) }, 'has more than 262144 bytes'],
  ])('refuses a configuration with %s', async (_what, fields, cause) => {
    const [port = 0] = await freePorts(1);
    const issuer = `http://127.0.0.1:${port}`;
    const text = JSON.stringify({ issuer, authorization_endpoint: issuer, token_endpoint: issuer, ...fields });
    await listen(
      createServer((_request, response) => response.setHeader('content-type', 'application/json').end(text)),
      port,
    );
    const { url } = await startMemberFor({ issuer });
    expect((await post(`${url}/sign-in/start`, { issuer, client_id: 'manifest', redirect_uri })).message).toContain(
      cause,
    );
  });

  it('needs TLS on a secure member', async () => {
    const { issuer } = await startProvider(registryUrl);
    const { url } = await startMemberFor({ issuer }, { secure: 'true' });
    const refusal = await post(`${url}/sign-in/start`, { issuer, client_id: 'manifest', redirect_uri });
    expect(refusal).toMatchObject({ status: 403, details: { required: 'tls' } });
  });
});
