import { expect, test } from 'vitest';
import { parseConfig } from '../../../src/server/config/config-file.ts';
import { jwtIssuers } from '../../../src/server/config/security/jwt-issuers.ts';

const rule = { issuer: 'https://issuer.test', audience: 'manifest', claims: { sub: 'billing' } };

const messagesOf = (given: unknown) =>
  jwtIssuers.safeParse(JSON.stringify([given])).error?.issues.map(({ message }) => message) ?? [];

test.each([
  [{ 'read-services': 'billing' }, 'issuer 1, "read-services": give a list, such as ["billing"], even for one entry'],
  [{ admin: 'yes' }, 'issuer 1, "admin": give true or false, without quotes'],
  [{ audience: undefined }, 'issuer 1, "audience": this field is required; give a text'],
  [{ writes: [] }, 'issuer 1: a rule has no field "writes"; use issuer, audience, '],
])('a JWT rule with %j gets the fix', (changes, message) => {
  expect(messagesOf({ ...rule, ...changes })).toEqual([expect.stringContaining(message)]);
});

test('no wrong value in any field of a JWT rule gets a message of the validation library', () => {
  const fields =
    messagesOf({ ...rule, unknown: 1 })[0]
      ?.split('; use ')[1]
      ?.split(', ') ?? [];
  const plain = [undefined, null, true, 0, 1.5, 1e300, '', 'a b', 'x'.repeat(5_000), {}, { a: {} }, []];
  const values = [...plain, ...plain.map((value) => [value]), Array(5_000).fill('a')];
  const rules = [...values, ...fields.flatMap((field) => values.map((value) => ({ ...rule, [field]: value })))];
  expect(fields).toContain('read-services');
  const raw = rules.flatMap(messagesOf).filter((message) => /: (Invalid|Too |Unrecognized)/.test(message));
  expect([...new Set(raw)]).toEqual([]);
});

test.each([
  ['jwt-issuers:\n  - read-services: [*-api]', /line 2, column 21: put a value that begins with \* in single quotes$/],
  ['auth-token: *secret', /line 1, column 13: put a value that begins with \* in single quotes$/],
  ['jwt-issuers: &rules [*rules]', /line 1, column 22: this alias is inside its own anchor/],
])('the error for the YAML %j has its place and the fix', (text, message) => {
  expect(() => parseConfig(text, 'member.yaml', () => {})).toThrow(message);
});

test('an alias with an anchor works', () => {
  const values = parseConfig('jwt-issuers:\n  - write: &own [a]\n    read-services: *own', 'member.yaml', () => {});
  expect(values).toEqual({ 'jwt-issuers': [{ write: ['a'], 'read-services': ['a'] }] });
});
