/** Several rules of one issuer can have different keys, as two Kubernetes clusters with the default issuer do. */
import { createHash } from 'node:crypto';
import { rmSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { describe, expect, test } from 'vitest';
import { keySourceOf } from '../../../../src/server/config/security/key-sources.ts';
import { newKey, saved, served, trusting } from './issuer.ts';

const issuer = 'https://issuer.test';
const [staging, production] = [await newKey('staging'), await newKey('production')];
type Key = typeof staging;

const setOf = (...keys: readonly Key[]) => ({ keys: keys.map(({ jwk }) => jwk) });
const ruleFor = (service: string, fields: object = {}) => ({
  issuer,
  audience: 'manifest',
  claims: { sub: 'someone' },
  write: [service],
  ...fields,
});

/** Returns the services that the holder of a key may change, or why its token is refused. */
async function rightsOf(trusted: ReturnType<typeof trusting>, key: Key, claims: object = {}) {
  const { refused, write } = await trusted.identify(key.sign({ iss: issuer, ...claims }));
  return refused ?? write;
}

describe('rules with the same keys', () => {
  test('a rule without keys uses those of the first rule', async () => {
    const trusted = trusting([ruleFor('a', { keys: saved(setOf(staging)) }), ruleFor('b')]);
    expect(await rightsOf(trusted, staging)).toEqual(['a', 'b']);
  });

  test('later rules use the token-file of the first rule, and cause no further request', async () => {
    let requests = 0;
    const keys = await served(({ headers }) => {
      requests++;
      return headers.authorization === 'Bearer secret' ? setOf(staging) : 401;
    });
    const trusted = trusting([
      ruleFor('a', { keys, 'token-file': saved('secret') }),
      ruleFor('b', { keys }),
      ruleFor('c'),
    ]);
    expect([await rightsOf(trusted, staging), requests]).toEqual([['a', 'b', 'c'], 1]);
  });
});

describe('rules with different keys', () => {
  test.each([
    ['different key ids', ['a', 'b', 'c'], {}],
    ['one key id', ['k', 'k', 'k'], {}],
    ['no key id in the token', ['a', 'b', 'c'], { kid: undefined }],
  ])('a token gets the rights of exactly the rules that list its key, with %s', async (_what, ids, header) => {
    const keys = await Promise.all(ids.map((id) => newKey(id)));
    // Each subset of the keys has a rule.
    const subsets = [1, 2, 3, 4, 5, 6, 7].map((bits) => keys.filter((_, i) => bits & (1 << i)));
    const trusted = trusting(subsets.map((subset, i) => ruleFor(`s${i}`, { keys: saved(setOf(...subset)) })));
    for (const key of keys) {
      const { write } = await trusted.identify(key.sign({ iss: issuer }, header));
      expect(write).toEqual(subsets.flatMap((subset, i) => (subset.includes(key) ? `s${i}` : [])));
    }
    expect(await rightsOf(trusted, await newKey(ids[0] ?? ''))).toBe('unauthorized');
  });

  test('claims that fit only the rule of other keys give no rights', async () => {
    const trusted = trusting([
      ruleFor('a', { keys: saved(setOf(staging)) }),
      ruleFor('b', { keys: saved(setOf(production)), claims: { sub: 'root' }, admin: true }),
    ]);
    expect(await rightsOf(trusted, staging, { sub: 'root' })).toBe('forbidden');
    expect(await rightsOf(trusted, production, { sub: 'root' })).toEqual(['b']);
  });

  test('each server gets only the token-file of its own rule', async () => {
    const received = new Set<string>();
    const url = await served(({ url, headers }) => {
      received.add(`${url} ${headers.authorization}`);
      return setOf();
    });
    const trusted = trusting([
      ruleFor('a', { keys: `${url}/a`, 'token-file': saved('of-a') }),
      ruleFor('b', { keys: `${url}/b`, 'token-file': saved('of-b') }),
      ruleFor('c', { keys: `${url}/c` }),
    ]);
    await rightsOf(trusted, staging);
    expect([...received].sort()).toEqual(['/a Bearer of-a', '/b Bearer of-b', '/c undefined']);
  });

  test('a rule gets neither the CA nor the token of a rule whose keys come from another server', () => {
    const rules = [
      { issuer, 'ca-file': 'private', 'token-file': 'secret' },
      { issuer, keys: 'https://public.test/keys' },
    ] as const;
    expect(keySourceOf(rules[1], rules)).toEqual(rules[1]);
  });

  test('a rule gets only the CA of a rule whose issuer has another path at the same server', () => {
    const cluster = `${issuer}/clusters/a`;
    const rules = [
      { issuer: cluster, 'ca-file': 'private', 'token-file': 'secret' },
      { issuer: cluster, keys: `${issuer}/clusters/b/keys` },
    ] as const;
    expect(keySourceOf(rules[1], rules)).toEqual({ ...rules[1], 'ca-file': 'private' });
  });

  test('a refusal names the rule that fits the claims, if its keys are missing', async () => {
    const trusted = trusting([
      ruleFor('a', { keys: saved(setOf(staging)), claims: { sub: 'another' } }),
      ruleFor('b', { keys: await served(() => 401) }),
    ]);
    expect(await trusted.identify(staging.sign({ iss: issuer }))).toMatchObject({
      refused: 'forbidden',
      message: expect.stringContaining('match rule 2 of jwt-issuers, but this member does not have the keys'),
    });
  });

  test('keys that cannot be fetched keep only their own rule from working', async () => {
    const trusted = trusting([
      ruleFor('a', { keys: await served(() => 503) }),
      ruleFor('b', { keys: saved(setOf(production)) }),
    ]);
    expect([await rightsOf(trusted, production), await rightsOf(trusted, staging)]).toEqual([
      ['b'],
      'service_unavailable',
    ]);
    expect(trusted.states()).toMatchObject([
      { rule: 1, hasKeys: false, isDown: true },
      { rule: 2, hasKeys: true, isDown: false },
    ]);
  });

  test('a known token loses the rights of the rule that has withdrawn its key, and keeps the others', async () => {
    const keys = saved(setOf(staging));
    const trusted = trusting([ruleFor('a', { keys: saved(setOf(staging)) }), ruleFor('b', { keys })]);
    await rightsOf(trusted, staging);
    const token = staging.sign({ iss: issuer });
    const before = await trusted.identify(token);
    writeFileSync(keys, JSON.stringify(setOf(production)));
    expect(await rightsOf(trusted, production)).toEqual(['b']);
    expect([before.write, before.isWithdrawn?.(), (await trusted.identify(token)).write]).toEqual([
      ['a', 'b'],
      true,
      ['a'],
    ]);
  });

  test('a later rule without keys accepts only a key that all earlier rules have', async () => {
    const shared = await newKey('shared');
    const [a, b] = [saved(setOf(staging, shared)), saved(setOf(production, shared))];
    const trusted = trusting([ruleFor('a', { keys: a }), ruleFor('b', { keys: b }), ruleFor('c')]);
    expect(await rightsOf(trusted, shared)).toEqual(['a', 'b', 'c']);
    expect([await rightsOf(trusted, staging), await rightsOf(trusted, production)]).toEqual([['a'], ['b']]);
  });
});

describe('the copies in the data directory', () => {
  test('stay with their own rule when the rules are reordered', async () => {
    const dataDir = dirname(saved(''));
    const files = [saved(setOf(staging)), saved(setOf(production))];
    const rules = [ruleFor('a', { keys: files[0] }), ruleFor('b', { keys: files[1] })];
    await rightsOf(trusting(rules, dataDir), staging);
    for (const file of files) rmSync(file);
    const restarted = trusting(rules.toReversed(), dataDir);
    expect([await rightsOf(restarted, staging), await rightsOf(restarted, production)]).toEqual([['a'], ['b']]);
  });

  test('do not count for a rule whose keys were changed', async () => {
    const dataDir = dirname(saved(''));
    await rightsOf(trusting([ruleFor('a', { keys: saved(setOf(staging)) })], dataDir), staging);
    const restarted = trusting([ruleFor('a', { keys: await served(() => 503) })], dataDir);
    expect(await rightsOf(restarted, staging)).toBe('service_unavailable');
  });

  test('of release 0.7.0 count for a rule that now also gets the token-file of another rule', async () => {
    const [dataDir, down] = [dirname(saved('')), await served(() => 503)];
    const source = { issuer: down, keys: `${down}/keys` };
    const name = `issuer-${createHash('sha256').update(JSON.stringify(source)).digest('hex').slice(0, 16)}.json`;
    writeFileSync(join(dataDir, name), JSON.stringify(setOf(staging)));
    const rules = [ruleFor('a', { issuer: down, 'token-file': saved('secret') }), ruleFor('b', source)];
    expect(await rightsOf(trusting(rules, dataDir), staging, { iss: down })).toEqual(['b']);
  });

  test.each([
    ['one set', ['a'], ['a']],
    ['several sets', ['a', 'b'], 'service_unavailable'],
  ])('of release 0.6.0 count only if their rule is certain: %s', async (_what, services, expected) => {
    const [dataDir, down] = [dirname(saved('')), await served(() => 503)];
    const name = `issuer-${createHash('sha256').update(issuer).digest('hex').slice(0, 16)}.json`;
    writeFileSync(join(dataDir, name), JSON.stringify(setOf(staging)));
    const rules = services.map((service) => ruleFor(service, { keys: `${down}/${service}` }));
    expect(await rightsOf(trusting(rules, dataDir), staging)).toEqual(expected);
  });
});
