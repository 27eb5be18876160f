import { expect, test, vi } from 'vitest';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import type { InstanceFilter } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import { matches } from '../../../../src/shared/replicated/queries/filters.ts';
import type { Metadata } from '../../../../src/shared/replicated/records.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { RowFilter } from '../../../../src/state/registry/catalog/row-filter.ts';
import { SeededRandom } from '../../../consensus/transport/random-messages.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { listed } from '../instances.ts';

let leaseId = 0;

function put(catalog: Catalog, name: string, id: string, metadata: Metadata): void {
  const known = catalog.find(name, id);
  const changed = { registration: registration(name, id, metadata) };
  if (known) catalog.replace(known, { ...known, ...changed });
  else catalog.add(listed(name, id, ++leaseId, changed));
}

const idsOf = (catalog: Catalog, filter: InstanceFilter): string[] =>
  catalog.select(filter, 10_000, 0).instances.map(({ registration: { name, id } }) => `${name}/${id}`);

test.each([1, 2, 3])('searches by id and by metadata find what a scan finds, with seed %i', (seed) => {
  const [catalog, random] = [new Catalog(), new SeededRandom(seed)];
  // There are more keys than indexes.
  const keys = ['node', 'a "quoted" key', 'größe', 'constructor', 'k1', 'k2', 'k3', 'k4', 'k5', 'k6'] as const;
  const values: readonly [unknown, ...unknown[]] = [
    'a',
    'any',
    '',
    1,
    '1',
    true,
    null,
    { a: 1 },
    ['a', 1],
    [['a']],
    ['v', 'w', 'x', 'y', 'a'],
    [],
  ] as const;
  const instance = () => [`service-${random.integer(5)}`, `id-${random.integer(200)}`] as const;
  let found = 0;
  for (let round = 0; round < 150; round++) {
    for (let changes = round % 50 === 10 ? 1_500 : 5; changes > 0; changes--) {
      const [name, id] = instance();
      const known = catalog.find(name, id);
      if (known && random.integer(4) === 0) catalog.remove(known);
      else put(catalog, name, id, { [random.oneOf(keys)]: random.oneOf(values), node: random.oneOf(values) });
    }
    if (random.integer(2) === 0) inOneGo(catalog.completing());
    const metadata = {
      [random.oneOf(['node', random.oneOf(keys)])]: random.oneOf(['a', 'any', '', 1, 'true', 'null']),
    };
    for (const filter of [{ metadata }, { instance_id: instance()[1] }, { metadata, name: 'service-1' }]) {
      const all = [...catalog.all()].filter((each) => matches(each, filter));
      expect(idsOf(catalog, filter)).toEqual(all.map(({ registration: { name, id } }) => `${name}/${id}`).sort());
      found += all.length;
    }
  }
  expect(found).toBeGreaterThan(1_000);
});

test('a search by node or by id tests only its matches, once the first search has had its index built', () => {
  const catalog = new Catalog();
  for (let i = 0; i < 2_000; i++) put(catalog, `service-${i % 200}`, `id-${i}`, { node: `node-${i >> 1}` });
  for (const filter of [{ metadata: { node: 'node-3' } }, { instance_id: 'id-6' }]) {
    const first = idsOf(catalog, filter);
    expect(catalog.isComplete).toBe(false);
    inOneGo(catalog.completing());
    expect(catalog.isComplete).toBe(true);
    put(catalog, 'other', 'other-1', { node: `node-${leaseId}` });
    using tests = vi.spyOn(RowFilter.prototype, 'matches');
    using visits = vi.spyOn(catalog, 'service');
    expect(idsOf(catalog, filter)).toEqual(first);
    expect(first[0]).toBe('service-6/id-6');
    expect([tests.mock.calls.length, visits.mock.calls.length]).toEqual([first.length, 0]);
  }
});
