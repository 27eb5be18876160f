import { expect, test } from 'vitest';
import { InstanceTable } from '../../../src/client/discovery/instance-table.ts';
import { Rotation } from '../../../src/client/discovery/rotation.ts';
import type { InstanceRecord } from '../../../src/shared/replicated/records.ts';

const instance = (id: string, facts: Partial<InstanceRecord> = {}) =>
  ({ name: 'billing', id, status: 'up', ...facts }) as InstanceRecord;

function chosen(instances: readonly InstanceRecord[], times: number, random = () => 0): (string | undefined)[] {
  const rotation = new Rotation(random);
  return Array.from({ length: times }, () => rotation.choose(instances)?.id);
}

test('skips a draining instance while another one is up', () => {
  const draining = instance('b', { draining: true });
  expect(chosen([instance('a'), instance('c'), draining], 4)).toEqual(['a', 'c', 'a', 'c']);
  expect(chosen([instance('a', { status: 'unhealthy' }), draining], 1)).toEqual(['b']);
  expect(chosen([instance('a', { status: 'unknown' }), draining], 1)).toEqual(['b']);
});

test('chooses in proportion to the weights', () => {
  let draws = 0;
  const spread = () => (draws++ % 100) / 100;
  const ids = chosen([instance('a'), instance('b', { weight: 25 })], 100, spread);
  expect(ids.filter((id) => id === 'a')).toHaveLength(80);
});

test('a cached list has draining instances last, as one of the registry has', () => {
  const table = new InstanceTable();
  for (const each of [instance('a', { draining: true }), instance('b', { status: 'unhealthy' }), instance('c')]) {
    table.set(each);
  }
  expect(table.get('billing').map(({ id }) => id)).toEqual(['c', 'b', 'a']);
});

test('forgets the turns of services that are no longer used, and only those', () => {
  const rotation = new Rotation(() => 0);
  const pair = (name: string) => [instance('a', { name }), instance('b', { name })];
  for (const name of ['old', 'used']) rotation.choose(pair(name));
  for (let count = 1; count <= 20_000; count++) {
    rotation.choose(pair(`job-${count}`));
    if (count % 1_000 === 0) rotation.choose(pair('used'));
  }
  expect(['old', 'used'].map((name) => rotation.choose(pair(name))?.id)).toEqual(['a', 'b']);
});
