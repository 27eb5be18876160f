import { expect, test } from 'vitest';
import { type Identity, toIdentityRecord } from '../../../../src/server/api/access/identity.ts';
import { readOptions } from '../../../../src/server/config/options.ts';
import { identityText } from '../../../../src/shared/model/access/token-service.ts';
import { type ReadLimit, seesShared } from '../../../../src/shared/replicated/access/read-limits.ts';
import { inSeconds, newKey, saved, trusting } from './issuer.ts';

const key = await newKey('k');
const issuer = 'https://issuer.example';
const base = { issuer, audience: 'manifest', claims: { sub: 'someone' } };

function identify(rules: readonly object[], claims: object = {}, header: object = {}) {
  const keys = saved({ keys: [key.jwk] });
  return trusting(rules.map((rule) => ({ ...base, keys, ...rule }))).identify(
    key.sign({ iss: issuer, ...claims }, header),
  );
}

const normalFormOf = (rule: object) =>
  readOptions({ flags: { 'jwt-issuers': JSON.stringify([rule]) }, environment: {} }).jwtIssuers;

const pod = { 'kubernetes.io': { namespace: 'prod', serviceaccount: { name: 'web' } } };
const roles = {
  roles: [
    { app: 'manifest', role: 'reader' },
    { app: 'wiki', role: 'owner' },
  ],
};

test.each<[object, object, boolean]>([
  [{ groups: 'ops' }, { groups: ['dev', 'ops'] }, true],
  [{ groups: 'ops' }, { groups: ['devops'] }, false],
  [{ groups: 'dev,ops' }, { groups: ['dev', 'ops'] }, false],
  [{ groups: '*' }, { groups: [] }, false],
  [{ groups: '*' }, { groups: null }, false],
  [{ groups: '*' }, { groups: {} }, false],
  [{ groups: '*' }, { groups: 'x'.repeat(501) }, false],
  [{ groups: ['ops', 'sre'] }, { groups: ['sre'] }, true],
  [{ groups: 'ops' }, { groups: 'dev ops' }, false],
  [{ scope: 'write' }, { scope: 'write' }, true],
  [{ scope: 'write' }, { scope: 'email write profile' }, true],
  [{ scope: 'write' }, { scope: 'email writers re-write' }, false],
  [{ scope: 'write' }, { scope: `${'other '.repeat(100)}write` }, true],
  [{ scope: ['read', 'write'] }, { scope: 'email write' }, true],
  [{ scp: 'write' }, { scp: 'email write' }, true],
  [{ scp: 'write' }, { scp: ['email', 'write'] }, true],
  [{ scope: 'read write' }, { scope: 'read write' }, true],
  [{ scope: 'read write' }, { scope: 'email write' }, false],
  [{ scope: '*write*' }, { scope: 'email writers' }, true],
  [{ scope: 'write-*' }, { scope: 'email write-a write-*' }, false],
  [{ scope: '{name}' }, { scope: 'billing email' }, false],
  [{ id: 42 }, { id: 42 }, true],
  [{ id: 42 }, { id: '42' }, true],
  [{ id: '42' }, { id: 42 }, true],
  [{ id: 42 }, { id: 420 }, false],
  [{ id: '9007199254740992' }, { id: 2 ** 53 }, false],
  [{ protected: true }, { protected: true }, true],
  [{ protected: true }, { protected: false }, false],
  [{ protected: false }, {}, false],
  [{ 'kubernetes.io': { namespace: 'prod' } }, pod, true],
  [{ 'kubernetes.io': { namespace: 'test' } }, pod, false],
  [{ 'kubernetes.io.serviceaccount.name': 'web' }, pod, true],
  [{ 'https://acme.example/roles': 'ops' }, { 'https://acme.example/roles': ['ops'] }, true],
  [{ 'a.b': 'nested' }, { 'a.b': 'literal', a: { b: 'nested' } }, false],
  [{ 'constructor.name': 'Object' }, {}, false],
  [{ roles: { app: 'manifest', role: 'reader' } }, roles, true],
  [{ roles: { app: 'manifest', role: 'owner' } }, roles, false],
  [{ email: '*@acme.example' }, { email: 'a@acme.example' }, true],
  [{ email: '*@acme.example' }, { email: 'a@acme.example', email_verified: false }, false],
  [{ email: '*@acme.example' }, { email: 'a@acme.example', email_verified: 'false' }, false],
])('whether the rule %j matches the claims %j is %s', async (claims, signed, matches) => {
  expect((await identify([{ claims }], signed)).refused).toBe(matches ? undefined : 'forbidden');
});

test('a placeholder captures from each matching element of a list, and never captures a *', async () => {
  const rule = { claims: { groups: 'team-{team}', sites: '{site}' }, write: ['{team}-{site}'] };
  const { write } = await identify([rule], { groups: ['team-a', 'staff', 'team-*', 'team-b'], sites: ['x', 'y'] });
  expect(write).toEqual(['a-x', 'a-y', 'b-x', 'b-y']);
});

test('the rights on keys come from all matching rules, with their placeholders filled in', async () => {
  const rules = [
    { claims: { groups: 'team-{team}' }, 'read-keys': ['shared/'], 'write-keys': ['teams/{team}/'] },
    { 'read-keys': ['shared/', 'flags/'] },
    { claims: { sub: 'other' }, 'write-keys': [''] },
  ];
  expect(await identify(rules, { groups: ['team-a', 'team-', 'team-b/c', 'team-d'] })).toMatchObject({
    read_keys: ['shared/', 'flags/'],
    write_keys: ['teams/a/', 'teams/d/'],
  });
  expect(normalFormOf(base)).not.toContain('-keys');
});

test('a JWT reads the services of each rule only in the environments of that rule', async () => {
  const rules = [
    { claims: { team: '{team}' }, 'read-services': ['{team}-*'], environments: ['staging'] },
    { 'read-services': ['shared'], write: ['web'], environments: ['production'] },
  ];
  const identity = (await identify(rules, { team: 'shop' })) as Identity;
  const sees = (name: string, environment: string) => seesShared(identity.readLimit as ReadLimit, name, environment);
  const seenIn = (environment: string) =>
    ['shop-a', 'shared', 'web', 'other'].filter((name) => sees(name, environment));
  expect(['staging', 'production', 'development'].map(seenIn)).toEqual([['shop-a'], ['shared', 'web'], []]);
  expect(identityText(toIdentityRecord(identity))).toBe(
    'write web in production; read services shop-* in staging; read services shared, web in production',
  );
  expect(await identify([...rules, { write: ['db'] }], { team: 'shop' })).not.toHaveProperty('readLimit');
  expect(normalFormOf(base)).not.toContain('read-services');
});

test('a claim can name a further environment, but not change its kind or its base', async () => {
  const identifyIn = (environment: string, n: string) =>
    identify([{ claims: { n: '{n}' }, write: ['web'], environments: [environment] }], { n });
  expect(await identifyIn('pr-{n}-on-staging', '12')).toMatchObject({ environments: ['pr-12-on-staging'] });
  expect(await identifyIn('pr-{n}-on-staging', '1-on-development')).toMatchObject({ refused: 'forbidden' });
  expect(await identifyIn('staging-{n}', 'a-on-development')).toMatchObject({ refused: 'forbidden' });
});

test('the rights on sources come from all matching rules, with their placeholders filled in', async () => {
  const rules = [
    { claims: { groups: 'team-{team}' }, sources: ['prod-{team}'] },
    { sources: ['lab-*'] },
    { claims: { sub: 'other' }, sources: ['*'] },
  ];
  expect((await identify(rules, { groups: ['team-a', 'team-*'] })).sources).toEqual(['prod-a', 'lab-*']);
  expect(normalFormOf(base)).not.toContain('sources');
});

test('the refusal names the nearest rule and its differing claims, but not their patterns', async () => {
  const { message } = await identify([{ claims: { a: 1, b: 2 } }, { claims: { sub: 'someone', ref: 'hidden' } }]);
  expect(message).toMatch(/"someone" match no rule in jwt-issuers\. Rule 2 comes nearest, and differs in: ref\./);
  expect(message).not.toContain('hidden');
});

const staging = { write: ['*'], environments: ['staging'] };
const production = { write: ['web'], environments: ['production'] };

test.each<[string, object[], object]>([
  ['one limited rule', [staging, {}], staging],
  [
    'two limited rules',
    [staging, production],
    { write: ['*', 'web'], environments: ['staging', 'production'], grants: [staging, production] },
  ],
  [
    'a limited and an unlimited rule',
    [staging, { write: ['web'] }],
    { write: ['*', 'web'], grants: [staging, { write: ['web'] }] },
  ],
  ['a limited rule and an admin rule', [staging, { admin: true }], { write: ['*'], admin: true }],
  ['a rule for backups', [{ backup: true }], { write: [], backup: true }],
  [
    'rules that do not match',
    [{}, { claims: { sub: 'other' }, admin: true, backup: true, write: ['*'] }],
    { write: [] },
  ],
  ['a rule with another audience', [{}, { audience: 'other', admin: true }], { write: [] }],
  ['a rule whose lifetime is exceeded', [{}, { 'max-lifetime-seconds': 60, admin: true }], { write: [] }],
])('the rights from %s', async (_what, rules, expected) => {
  const { write, environments, grants, admin, backup } = await identify(rules);
  expect({ write, environments, grants, admin, backup }).toEqual({ admin: false, ...expected });
});

const names = { email: 'a@acme.example', preferred_username: 'a', profile: { login: 'b' } };

test.each<[object, object, string]>([
  [{}, names, 'someone'],
  [{ 'client-id': 'ui' }, names, 'a@acme.example'],
  [{ 'client-id': 'ui' }, { ...names, email_verified: false }, 'user:a'],
  [{ 'client-id': 'ui' }, { preferred_username: 'admin-token' }, 'user:admin-token'],
  [{ 'client-id': 'ui' }, { email_verified: false, preferred_username: 'a@acme.example' }, 'user:a@acme.example'],
  [{ 'name-claim': 'login' }, { login: 'admin-token ' }, 'jwt:admin-token'],
  [{ 'client-id': 'ui' }, { preferred_username: 'a\u001bb' }, 'user:a\uFFFDb'],
  [{ 'name-claim': 'profile.login' }, names, 'b'],
  [{ 'name-claim': 'email' }, { ...names, email_verified: false }, 'someone'],
])('the rule %j names the claims %j %j', async (rule, claims, name) => {
  expect((await identify([rule], claims)).name).toBe(name);
});

test.each([
  ['at the limit', 0, 600, undefined],
  ['above the limit', 0, 601, 'unauthorized'],
  ['above the limit, near its end', -3_600, 10, 'unauthorized'],
  ['that begins in the future', 3_600, 3_700, 'unauthorized'],
  ['without a beginning', undefined, 10, 'unauthorized'],
])('a lifetime %s', async (_what, from, to, refused) => {
  const now = inSeconds(0);
  const claims = { iat: from === undefined ? undefined : now + from, exp: now + to };
  expect((await identify([{ 'max-lifetime-seconds': 600 }], claims)).refused).toBe(refused);
});

test.each([
  ['JWT', undefined],
  ['JOSE', undefined],
  ['at+jwt', undefined],
  ['application/at+JWT', undefined],
  ['logout+jwt', 'unauthorized'],
  ['secevent+jwt', 'unauthorized'],
])('a token of the type %s', async (typ, refused) => {
  expect((await identify([{}], {}, { typ })).refused).toBe(refused);
});

test('a logout token without a type is refused', async () => {
  const events = { 'http://schemas.openid.net/event/backchannel-logout': {} };
  expect((await identify([{}], { events })).message).toContain('logout token');
});

test('the normal form of a configuration without newer fields is that of the earlier releases', () => {
  const rule = {
    claims: { z: 'a', sub: '{n}' },
    'token-file': 't',
    'ca-file': 'c',
    keys: 'k',
    audience: 'a',
    issuer: 'i',
  };
  expect(normalFormOf(rule)).toBe(
    '[{"issuer":"i","audience":"a","keys":"k","ca-file":"c","token-file":"t","claims":{"z":"a","sub":"{n}"},"write":[]}]',
  );
});

test('a rule for people needs no audience, and a new member can read its normal form', () => {
  const text = normalFormOf({ issuer, 'client-id': 'ui', claims: { a: { b: [1, true] } }, scopes: ['openid'] });
  expect(JSON.parse(text)).toMatchObject([{ audience: 'ui' }]);
  expect(normalFormOf(JSON.parse(text)[0])).toBe(text);
});

test.each([{ a: 'x'.repeat(501) }, { '/a/b': 'c' }, { iss: 'https://other.example' }])(
  'a rule that earlier releases accepted still loads, although it may match nothing: %j',
  (claims) => {
    expect(JSON.parse(normalFormOf({ issuer, audience: 'manifest', claims }))).toMatchObject([{ claims }]);
  },
);

test.each([
  [{ claims: { groups: [] } }, '"claims.groups": an empty list never matches'],
  [{ claims: { a: {} } }, '"claims.a": give a text'],
  [{ claims: { a: '' } }, '"claims.a": give a text'],
  // YAML reads a placeholder without quotes as this map.
  [{ claims: { sub: { name: null } } }, 'such as "{name}" in quotes'],
  [{ claims: { id: 2 ** 60 } }, 'put it in quotes'],
  [{ claims: { a: ['{x}', 'y'] } }, 'the same {placeholders}'],
  [{ claims: { a: '{x}', b: { c: '{x}' } } }, 'only once'],
  [{ admin: true, claims: { sub: '*' } }, '"admin": these claims could give the right to every caller'],
  [{ admin: true, claims: { sub: '*', ref: 'refs/heads/main' } }, 'name a group or a subject'],
  [{ admin: true, claims: { repository: '{r}', environment: 'production' } }, 'name a group or a subject'],
  [{ admin: true, claims: { sub: 'repo:*' } }, 'name a group or a subject'],
  [{ admin: true, claims: { email: '*@*' } }, 'name a group or a subject'],
  [{ admin: true, claims: { groups: ['ops', '*'] } }, 'name a group or a subject'],
  [{ admin: true, claims: { email_verified: true } }, 'name a group or a subject'],
  [{ backup: true, claims: { sub: '{name}' } }, '"backup": these claims'],
  [{ 'read-keys': [''], claims: { sub: '{name}' } }, '"read-keys": these claims'],
  [{ 'write-keys': ['app/{name}/'] }, '"write-keys": each {placeholder} must be in one of the claims'],
  [{ 'write-keys': ['app/{name}'], claims: { sub: '{name}' } }, 'put a separator after'],
  [{ 'read-keys': ['app/{name}-'], claims: { sub: '{name}' } }, 'put a separator after'],
  [{ sources: ['Prod'] }, 'use the name of a source'],
  [{ sources: ['{other}'] }, 'must be in one of the claims'],
  [{ 'read-keys': ['app/*'] }, 'omit the *'],
  [{ admin: true, environments: ['staging'] }, 'an admin cannot be limited'],
  [{ environments: ['{name}'], claims: { sub: '{name}' } }, 'a further environment'],
  [{ environments: ['pr-{n}-on-staging'] }, '"environments": each {placeholder} must be in one of the claims'],
  [{ 'read-services': [] }, 'name at least one service'],
  [{ 'read-services': ['{name}'] }, '"read-services": each {placeholder} must be in one of the claims'],
  [{ 'read-services': ['a'], backup: true }, 'can read all services'],
  [{ environments: [] }, 'name at least one environment'],
  [{ environments: ['qa'] }, 'You may mean "staging-qa"'],
  [{ scopes: ['openid'] }, 'add "client-id"'],
  [{ 'client-secret-file': 'file' }, 'add "client-id"'],
  [{ 'client-id': 'ui', scopes: ['openid email'] }, 'each scope as its own entry'],
  [{ 'client-id': 'ui', issuer: 'provider', keys: 'file' }, 'needs the https:// URL'],
])('the rule %j is refused with its fix', (change, problem) => {
  expect(() => normalFormOf({ ...base, ...change })).toThrow(problem);
});

test('a rule for people without an audience refuses a token that another client has asked for', async () => {
  const rule = { 'client-id': 'manifest', audience: undefined };
  const aud = ['other', 'manifest'];
  await expect(identify([rule], { aud, azp: 'manifest' })).resolves.toMatchObject({ kind: 'workload' });
  for (const claims of [{ aud, azp: 'other' }, { aud }, { aud: 'manifest', client_id: 'other' }]) {
    await expect(identify([rule], claims)).resolves.toMatchObject({ refused: 'unauthorized' });
  }
});

test('the refusal reports when the token lacks a claim altogether', async () => {
  expect((await identify([{ claims: { groups: 'ops' } }])).message).toContain('The token has no claim groups');
});

test('a rule with a node limits the caller to that one node, whatever other rules add', async () => {
  const ofHosts = { claims: { host: '{name}' }, node: '{name}', write: ['pg'] };
  const others = [
    { write: ['exporter'], sources: ['*'] },
    { node: 'db-2', write: ['vault'] },
  ];
  const identity = await identify([ofHosts, ...others], { sub: 'someone', host: 'db-1' });
  expect(identity).toMatchObject({ node: 'db-1', write: ['pg', 'exporter'] });
  expect(identity).not.toHaveProperty('sources');
  expect(await identify([ofHosts], { host: ['db-1', 'db-2'] })).toMatchObject({
    refused: 'forbidden',
    message: expect.stringMatching(/differs in: .?host/),
  });
  expect(() => normalFormOf({ ...base, node: '{name}' })).toThrow('must be in one of the claims');
  expect(() => normalFormOf({ ...base, node: 'db-*' })).toThrow('the name of one node');
  expect(() => normalFormOf({ ...base, node: 'db-1', admin: true })).toThrow('reach beyond a node');
});

test('environments limit a rule that has sources, but no write', async () => {
  const rule = { sources: ['prod-a'], environments: ['staging'] };
  expect((await identify([rule])).environments).toEqual(['staging']);
  expect((await identify([rule, { sources: ['prod-b'] }])).environments).toBeUndefined();
});
