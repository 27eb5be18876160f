import { expect, test } from 'vitest';
import { defaultTtlPolicy } from '../../../../src/shared/model/lease-times.ts';
import { parseInstanceFilter } from '../../../../src/shared/model/queries/queries.ts';
import { parseRegistration } from '../../../../src/shared/model/validation/instance-requests.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import { isWithin, matchesAs, matchingCost } from '../../../../src/shared/replicated/queries/filters.ts';
import type { Metadata } from '../../../../src/shared/replicated/records.ts';

function isFound(query: Readonly<Record<string, string>>, version: string, metadata: Metadata = {}): boolean {
  const body = { name: 'web', id: 'one', version, interfaces: { CLI: 'web' }, metadata };
  return matchesAs(
    parseRegistration(body, defaultTtlPolicy, (name) => name),
    'up',
    parseInstanceFilter(query),
  );
}

test.each([
  ['1.2.3', '1.2.3', true],
  ['1.2.3', '1.2.4', false],
  ['^1.2', '1.9.0', true],
  ['^1.2', '1.1.9', false],
  ['^1.2', '2.0.0', false],
  ['>=2 <4', '3.9.9', true],
  ['>=2 <4', '4.0.0', false],
  ['1 || 3', '3.1.0', true],
  ['1.2.3', '1.2.3+build.5', true],
  ['1.2.3+build.5', '1.2.3+build.5', true],
  ['1.2.3+build.5', '1.2.3+build.6', false],
  ['^1.2.3+b.5', '1.2.3+b.5', true],
  ['^1.2.3+b.5', '1.4.0', true],
  ['^1.2.3+b.5', '2.0.0+b.5', false],
  ['>=1.2.3+b.5 <2.0.0+b.1', '1.2.3+b.4', true],
  ['1.0.0+a - 1.2.3+b', '1.2.3', true],
  ['1.2.3+b.5 || 2', '2.1.0', true],
  ['v1.2.3+b.5', '1.2.3+b.5', true],
  ['~1.2.3-rc.1+b.5', '1.2.3-rc.2', true],
  ['^2.0.0', '2.1.0-rc.1', false],
  ['^2.1.0-rc.0', '2.1.0-rc.1', true],
  ['2.1.0-rc.1', '2.1.0-rc.1', true],
  ['*', '0.0.1', true],
])('the version %s is asked for and %s is there: %s', (asked, there, found) => {
  expect(isFound({ version: asked }, there)).toBe(found);
});

test('one filter after another uses its own range', () => {
  const asked = ['^1', '^2', '^1', '2.0.0', '^1'];
  expect(asked.map((version) => isFound({ version }, '1.5.0'))).toEqual([true, false, true, false, true]);
});

test.each([
  ['team', 'money', true],
  ['team', 'Money', false],
  ['team', '', false],
  ['shard', '7', true],
  ['shard', '7.0', false],
  ['canary', 'false', true],
  ['nothing', 'null', true],
  ['zones', 'b', true],
  ['zones', 'a,b', false],
  ['nested', '[object Object]', false],
  ['toString', 'x', false],
  ['a.b', 'dotted', true],
])('metadata.%s=%s: %s', (key, value, found) => {
  const metadata = {
    team: 'money',
    shard: 7,
    canary: false,
    nothing: null,
    zones: ['a', 'b'],
    nested: { key: 1 },
    'a.b': 'dotted',
  };
  expect(isFound({ [`metadata.${key}`]: value }, '1.0.0', metadata)).toBe(found);
});

test('region and owner are parameters of their own, and all conditions hold together', () => {
  const metadata = { region: 'eu-1', owner: 'team-money', team: 'a' };
  expect(isFound({ region: 'eu-1', owner: 'team-money', 'metadata.team': 'a' }, '1.0.0', metadata)).toBe(true);
  expect(isFound({ region: 'eu-1', owner: 'team-money', 'metadata.team': 'b' }, '1.0.0', metadata)).toBe(false);
  expect(isFound({ region: 'eu-1', 'metadata.region': 'eu-1' }, '1.0.0', metadata)).toBe(true);
});

test('the same question has the same form, however its conditions are ordered', () => {
  const [one, other] = [
    parseInstanceFilter({ 'metadata.b': '1', 'metadata.a': '2' }),
    parseInstanceFilter({ 'metadata.a': '2', 'metadata.b': '1' }),
  ];
  expect(JSON.stringify(one)).toBe(JSON.stringify(other));
});

test('more conditions on metadata than anybody needs are refused', () => {
  const query = Object.fromEntries(Array.from({ length: 17 }, (_, i) => [`metadata.k${i}`, 'x']));
  expect(() => parseInstanceFilter(query)).toThrow('Use at most 16');
});

test('an instance with many tags costs more than others to match, if the filter has tags', () => {
  const tagged = (count: number) => {
    const metadata = { tags: Array.from({ length: count }, (_, i) => `t${i}`) };
    return { registration: { metadata } } as unknown as Instance;
  };
  const cost = matchingCost({ tags: Array.from({ length: 16 }, (_, i) => `t${i}`) });
  expect(cost(tagged(2_000))).toBeGreaterThan(500);
  expect(cost(tagged(3))).toBe(1);
  expect(matchingCost({})(tagged(2_000))).toBe(1);
});

test('a range is answered for more versions than are remembered beside it', () => {
  const asked = '>=1.5.0';
  for (let round = 0; round < 2; round++) {
    for (let minor = 0; minor < 10_100; minor++) {
      if (isWithin(`1.${minor}.0`, asked) !== minor >= 5) throw new Error(`1.${minor}.0 in round ${round}`);
    }
  }
  expect(isWithin('0.9.0', asked)).toBe(false);
});
