import { expect, test } from 'vitest';
import { tooFewInstances } from '../../../../src/shared/model/drains/refusal.ts';
import { shortfallOf } from '../../../../src/shared/replicated/drains/guard.ts';
import { maxMinUp, minUpOf } from '../../../../src/shared/replicated/drains/min-up.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import type { Metadata } from '../../../../src/shared/replicated/records.ts';
import { newRecord } from '../../../../src/state/registry/catalog/views.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { listed } from '../../../state/registry/instances.ts';

const instance = (id: string, metadata: Metadata = {}, more: Partial<Instance> = {}): Instance =>
  listed('billing', id, 1, { registration: registration('billing', id, metadata), ...more });

const copy = (id: string, metadata: Metadata = {}) =>
  instance(id, {}, { registration: { ...registration('billing', id, metadata), source: 'us', datacenter: 'us' } });

const warned = (id: string) =>
  instance(
    id,
    {},
    { registration: { ...registration('billing', id, {}), source: 'consul', reported: { warning: true } } },
  );

const draining = { maintenance: { draining: true, weight: 100, drainedAtMs: 1_700_000_000_123 } };
const presumed = { status: 'unknown', presumed: 'up' } as const;
const one = { min_up: 1 };

test('a refusal lists no instance of another environment', () => {
  const instances = [instance('a', one), instance('b', { environment: 'staging' })];
  expect(shortfallOf(instances, ['a'])).toMatchObject({ instances: 1, counting: [], impossible: true });
});

test('a whole number declares a minimum, even as a string, and no other value does', () => {
  const read = (values: readonly unknown[]) => values.map((min_up) => minUpOf({ min_up }));
  expect(read([2, '2', 0, '007', 1e30, '9'.repeat(400)])).toEqual([2, 2, 0, 7, maxMinUp, maxMinUp]);
  const others = [undefined, null, true, -1, 1.5, '', ' 2', '2\n', '-1', '1.0', '1e1', '50%', [2], {}];
  expect(read(others)).toEqual(others.map(() => undefined));
});

test.each<[string, boolean, Instance[]]>([
  ['the last instance of a service without a minimum', true, [instance('a')]],
  ['an instance with a spare', true, [instance('a', one), instance('b')]],
  ['an instance whose neighbor declares more', false, [instance('a', one), instance('b', { min_up: '2' })]],
  ['an instance beside one that drains', false, [instance('a', one), instance('b', {}, draining)]],
  ['an instance beside one with a warning', false, [instance('a', one), warned('b')]],
  ['an instance with a warning', false, [warned('a'), instance('b', one, draining)]],
  ['an instance beside a presumed one', false, [instance('a', one), instance('b', {}, presumed)]],
  ['an instance beside one in staging', false, [instance('a', one), instance('b', { environment: 'staging' })]],
  ['an instance beside a copy', false, [instance('a', one), copy('b')]],
  ['an instance whose copy declares a minimum', true, [instance('a'), copy('b', one)]],
  ['an instance in staging', true, [instance('a', { environment: 'staging' }), instance('b', one)]],
  ['one without an environment', true, [instance('a', one), instance('b', { environment: 'production' })]],
  ['an instance that drains already', true, [instance('a', one, draining)]],
  ['an unhealthy instance', true, [instance('a', one, { status: 'unhealthy' })]],
  ['an instance that is presumed to be unhealthy', true, [instance('a', one, { ...presumed, presumed: 'unhealthy' })]],
  ['a presumed instance', false, [instance('a', one, presumed), instance('b', {}, presumed)]],
  ['a presumed instance with a spare', true, [instance('a', one, presumed), instance('b')]],
  ['an unknown instance, which is a fallback', false, [instance('a', one, { status: 'unknown' })]],
])('the drain of %s passes: %s', (_title, passes, instances) => {
  expect(shortfallOf(instances, ['a']) === null).toBe(passes);
  expect(shortfallOf(instances.map(newRecord), ['a']) === null).toBe(passes);
});

test.each([
  ['development-ann', false],
  ['pr-1-on-development', true],
] as const)('the drain of the last instance in %s passes in spite of a minimum: %s', (environment, passes) => {
  expect(shortfallOf([instance('a', { ...one, environment })], ['a']) === null).toBe(passes);
  expect(shortfallOf([instance('a', { environment })], ['a'], 1) === null).toBe(passes);
  const onOneNode = [instance('a', { ...one, environment }), instance('b', one)];
  expect(shortfallOf(onOneNode, ['a', 'b'])?.environment).toBe(passes ? 'production' : environment);
});

function refusalOf(instances: readonly Instance[], ids: readonly string[], requested: number) {
  const shortfall = shortfallOf(instances, ids, requested);
  return shortfall && tooFewInstances(shortfall);
}

test('a refusal names the instances that count, and explains why and since when the others do not', () => {
  const instances = [
    instance('d', {}, { status: 'unhealthy' }),
    instance('c'),
    instance('b', {}, draining),
    instance('a'),
  ];
  expect(refusalOf(instances, ['a'], 2)).toMatchObject({
    message:
      'billing needs 2 instances that are up, and only c would remain. b is draining since 2023-11-14T22:13:20Z. d is unhealthy since 1970-01-01T00:00:30Z. Try again when more instances are up.',
    retryable: false,
    details: { environment: 'production', min_up: 2, instances: 4, counting: ['c'], impossible: false },
  });
});

test('a refusal names a warning', () => {
  expect(refusalOf([instance('a'), warned('b')], ['a'], 1)?.message).toContain('b has a warning.');
});

test('a refusal reports when too few instances are registered, even for two instances that leave together', () => {
  expect(refusalOf([instance('a'), instance('b'), instance('c')], ['a', 'b'], 2)?.message).toContain(
    'billing has only 3 registered instances at the moment. If another instance is restarting, try again when it is back.',
  );
});

test('a refusal in a large service names ten instances of each kind', () => {
  const instances = Array.from({ length: 100 }, (_, at) => instance(`i${at}`, {}, at < 40 ? draining : {}));
  const { message, details } = refusalOf(instances, ['i99'], 70) ?? {};
  expect(message).toMatch(/only 59 would remain.* 37 more instances do not count/);
  expect([details?.counting, details?.not_counting]).toMatchObject([{ length: 10 }, { length: 10 }]);
});
