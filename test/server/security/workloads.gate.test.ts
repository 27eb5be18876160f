import { once } from 'node:events';
import { writeFileSync } from 'node:fs';
import { createServer } from 'node:https';
import type { AddressInfo } from 'node:net';
import { join } from 'node:path';
import { text } from 'node:stream/consumers';
import { exportJWK, generateKeyPair, type JWTPayload, SignJWT, UnsecuredJWT } from 'jose';
import { beforeAll, expect, onTestFinished, test } from 'vitest';
import { issueClientPortCertificate } from '../../../src/consensus/transport/tls/client-certificates.ts';
import { readOptions } from '../../../src/server/config/options.ts';
import { clusterSecret } from '../../harness/cluster.ts';
import { ca, instanceOf, open, type Secured, startSecured, temporaryDirectory } from './secured.ts';

const pairs = { old: await generateKeyPair('ES256'), new: await generateKeyPair('RS256') };
const jwkOf = async (kid: keyof typeof pairs) => ({ ...(await exportJWK(pairs[kid].publicKey)), kid });
const published = [await jwkOf('old')];
const directory = temporaryDirectory();
let isDown = false;
let issuer: string;
let flags: Record<string, string>;
let member: Secured;

const inSeconds = (seconds: number) => Math.floor(Date.now() / 1_000) + seconds;
const claimsWith = (more: JWTPayload) => ({
  iss: issuer,
  aud: ['manifest'],
  sub: 'system:serviceaccount:prod:billing',
  exp: inSeconds(600),
  ...more,
});

function sign(claims: JWTPayload = {}, kid: keyof typeof pairs = 'old', key = pairs[kid].privateKey) {
  return new SignJWT(claimsWith(claims)).setProtectedHeader({ alg: kid === 'old' ? 'ES256' : 'RS256', kid }).sign(key);
}

function saved(name: string, content: string): string {
  writeFileSync(join(directory.path, name), content);
  return join(directory.path, name);
}

beforeAll(async () => {
  // As the API server of Kubernetes: with a CA of its own, and only for those with a token.
  const server = createServer(issueClientPortCertificate(clusterSecret, ['127.0.0.1']), (request, response) => {
    if (isDown) return void request.socket.destroy();
    response.statusCode = request.headers.authorization === 'Bearer of-the-pod' ? 200 : 401;
    response.end(
      JSON.stringify(request.url === '/keys' ? { keys: published } : { issuer, jwks_uri: `${issuer}/keys` }),
    );
  });
  await once(server.listen(0, '127.0.0.1'), 'listening');
  issuer = `https://127.0.0.1:${(server.address() as AddressInfo).port}`;
  const ofServer = {
    issuer,
    audience: 'manifest',
    'ca-file': saved('ca', ca),
    'token-file': saved('token', 'of-the-pod\n'),
  };
  const bundle = saved('bundle', JSON.stringify({ keys: [{ ...published[0], use: 'jwt-svid' }] }));
  const rules = [
    { ...ofServer, claims: { sub: 'system:serviceaccount:prod:{name}' }, write: ['{name}', '{name}-*'] },
    { ...ofServer, claims: { repository: 'acme/{name}', ref: 'refs/tags/*' }, write: ['preview-{name}'] },
    { issuer: 'spiffe://acme.example', audience: 'manifest', keys: bundle, claims: { sub: 'spiffe://acme.example/*' } },
    // This rule names the keys that the first rule discovers, and needs that rule's CA and token for them.
    { issuer, audience: 'manifest', keys: `${issuer}/keys`, claims: { sub: 'deployer' }, write: ['deployed'] },
  ];
  flags = { 'jwt-issuers': JSON.stringify(rules), storage: 'disk', 'data-dir': join(directory.path, 'data') };
  member = await startSecured(flags);
  return async () => {
    await member.stop();
    server.close().closeAllConnections();
    directory.remove();
  };
});

const whoAmI = (token: string) => member.ask(token, 'GET', '/v1/whoami');

test.each([
  [{}, ['billing', 'billing-*']],
  [{ sub: 'repo:acme/shop:ref:refs/tags/v1', repository: 'acme/shop', ref: 'refs/tags/v1' }, ['preview-shop']],
  [{ iss: undefined, sub: 'spiffe://acme.example/ns/prod/web' }, []],
  [{ sub: 'deployer' }, ['deployed']],
])('the claims %j may write %j', async (claims, write) => {
  expect((await whoAmI(await sign(claims as JWTPayload))).body).toMatchObject({
    kind: 'workload',
    write,
    admin: false,
  });
});

test.each<[string, () => Promise<string> | string, number]>([
  ['another namespace', () => sign({ sub: 'system:serviceaccount:test:billing' }), 403],
  ['a pattern as its name', () => sign({ sub: 'system:serviceaccount:prod:*' }), 403],
  ['only some of the claims', () => sign({ sub: 'repo', repository: 'acme/shop', ref: 'refs/heads/main' }), 403],
  [
    'a claim that only looks alike',
    () => sign({ iss: 'spiffe://acme.example', sub: 'spiffe://acme-example/web' }),
    403,
  ],
  ['another audience', () => sign({ aud: 'vault' }), 401],
  ['another issuer', () => sign({ iss: `${issuer}/other` }), 401],
  ['an expiry in the past', () => sign({ exp: inSeconds(-1) }), 401],
  ['no expiry', () => sign({ exp: undefined as never }), 401],
  ['a beginning in the future', () => sign({ nbf: inSeconds(300) }), 401],
  ['no signature', () => new UnsecuredJWT(claimsWith({})).encode(), 401],
  ['the signature of another key', async () => sign({}, 'old', (await generateKeyPair('ES256')).privateKey), 401],
])('a token with %s is rejected', async (_what, tokenOf, status) => {
  expect((await whoAmI(await tokenOf())).status).toBe(status);
});

test.each(['/v1/whoami', '/v1/tokens'])('the refusal of %s names an unknown issuer', async (path) => {
  const { status, body } = await member.ask(await sign({ iss: 'https://other.example' }), 'GET', path);
  expect([status, body.message]).toEqual([401, expect.stringContaining('issuer "https://other.example"')]);
});

test('a JWT for a proxy counts as no token where anonymous access suffices', async () => {
  const behindProxy = await startSecured({ 'jwt-issuers': `${flags['jwt-issuers']}`, anonymous: 'read' });
  onTestFinished(() => behindProxy.stop());
  const token = await sign({ iss: 'https://proxy.example' });
  expect((await behindProxy.ask(token, 'GET', '/v1/services')).status).toBe(200);
  const { status, body } = await behindProxy.ask(token, 'POST', '/v1/services', instanceOf('billing'));
  expect([status, body.message]).toEqual([401, expect.stringContaining('issuer "https://proxy.example"')]);
});

test('a new key of the issuer works at once, also just after the last request for its keys', async () => {
  published.push(await jwkOf('new'));
  expect((await whoAmI(await sign({}, 'new'))).status).toBe(200);
});

test('a key that the issuer withdraws ends its tokens and their watches, and no others', async () => {
  const withoutKeyId = new SignJWT(claimsWith({})).setProtectedHeader({ alg: 'RS256' });
  const [kept, withdrawn] = [await sign(), await withoutKeyId.sign(pairs.new.privateKey)];
  const watch = text(await open(`${member.url}/v1/watch`, withdrawn));
  expect((await whoAmI(kept)).status).toBe(200);
  published.pop();
  // An expired heartbeat makes the member ask for the keys before the minute is over.
  await member.ask(await sign({ exp: inSeconds(-1) }), 'PUT', '/v1/services/billing/billing-1/heartbeat');
  expect(await watch).toContain('has withdrawn the key');
  expect([(await whoAmI(kept)).status, (await whoAmI(withdrawn)).status]).toEqual([200, 401]);
  published.push(await jwkOf('new'));
  await expect.poll(async () => (await whoAmI(withdrawn)).status).toBe(200);
});

test('an issuer that is down costs no lease, even after a restart and when tokens run out', async () => {
  const [token, expired] = [await sign(), await sign({ exp: inSeconds(-60) })];
  const renew = async (each: string) =>
    (await member.ask(each, 'PUT', '/v1/services/billing/billing-1/heartbeat')).status;
  expect((await member.ask(token, 'POST', '/v1/services', instanceOf('billing'))).status).toBe(201);
  const { changes } = (await member.ask(token, 'GET', '/v1/history?name=billing')).body;
  expect(changes[0].actor).toBe('system:serviceaccount:prod:billing (127.0.0.1)');
  expect(await renew(expired)).toBe(401);

  isDown = true;
  await member.stop();
  member = await startSecured(flags);
  expect(await renew(token)).toBe(204);
  await expect.poll(() => renew(expired)).toBe(204);
  expect((await member.ask(expired, 'POST', '/v1/services', instanceOf('billing'))).status).toBe(401);
  expect((await whoAmI(expired)).status).toBe(401);
  expect(await renew(await sign({ exp: inSeconds(-25 * 3_600) }))).toBe(401);
});

test.each([
  ['{', 'must be a JSON list'],
  [{ claims: {} }, 'issuer 1, "claims": name at least one'],
  [{ audience: undefined }, '"audience"'],
  [{ issuer: 'http://10.0.0.1' }, '"keys": give an https:// URL or a file'],
  [{ write: ['{other}'] }, 'each {placeholder} must be in one of the claims'],
  [{ claims: { sub: '{a}:{a}' } }, 'only once'],
  [{ admin: true }, '"admin"'],
])('jwt-issuers with %j is refused', (change, problem) => {
  const rule = { issuer: 'https://issuer.example', audience: 'manifest', claims: { sub: '{name}' } };
  const text = typeof change === 'string' ? change : JSON.stringify([{ ...rule, ...change }]);
  expect(() => readOptions({ flags: { 'jwt-issuers': text }, environment: {} })).toThrow(problem);
});

test('a file with options can have the issuers as a list', () => {
  const yaml =
    "jwt-issuers:\n  - issuer: https://issuer.example\n    audience: manifest\n    claims: { sub: 'a:{name}' }\n";
  const { jwtIssuers } = readOptions({ flags: {}, environment: {}, configFile: saved('options.yaml', yaml) });
  expect(JSON.parse(jwtIssuers)).toMatchObject([{ claims: { sub: 'a:{name}' }, write: [] }]);
});
