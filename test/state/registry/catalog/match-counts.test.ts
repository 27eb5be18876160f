import { expect, test, vi } from 'vitest';
import { emptyState } from '../../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../../src/shared/base/slices.ts';
import { defaultVisibility } from '../../../../src/shared/model/visibility.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import { matches } from '../../../../src/shared/replicated/queries/filters.ts';
import type { VisibleFilter } from '../../../../src/shared/replicated/queries/visible-filter.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { MatchCounts } from '../../../../src/state/registry/catalog/match-counts.ts';
import { RowFilter } from '../../../../src/state/registry/catalog/row-filter.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { listed } from '../instances.ts';
import { RandomLog } from '../random-commands.ts';

const keyOf = ({ registration: { name, id } }: Instance): string => `${name} ${id}`;

test.each([1, 2, 3])('repeated searches find and count what a scan finds, after the random log %i', (seed) => {
  const [state, log] = [emptyState(), new RandomLog(seed)];
  const filters: VisibleFilter[] = [
    { status: 'serving' },
    { leader: false },
    { status: 'unknown', name: '' },
    { visibility: { named: [], limit: { grants: [{ services: ['*'], environments: ['production'] }] } } },
  ];
  using counts = vi.spyOn(MatchCounts.prototype, 'countFor');
  for (let index = 1; index <= 600; index++) {
    state.apply(index, log.next(state));
    if (log.random.integer(3) > 0) continue;
    for (const filter of filters) {
      const all = [...state.catalog.all()].filter((each) => matches(each, filter));
      const keys = all.map(keyOf).sort();
      const after = log.random.oneOf([undefined, ...all])?.registration;
      const later = keys.filter((key) => !after || key > `${after.name} ${after.id}`);
      const offset = log.random.integer(later.length + 1);
      const { instances, total, hasMore } = state.catalog.select(filter, 2, offset, after);
      expect([instances.map(keyOf), total, hasMore]).toEqual([
        later.slice(offset, offset + 2),
        keys.length,
        later.length > offset + 2,
      ]);
    }
  }
  expect(counts.mock.results.filter(({ value }) => value?.total > 2).length).toBeGreaterThan(100);
});

test.each<[string, VisibleFilter]>([
  ['two conditions', { tags: ['fleet'], environment: 'production' }],
  ['a condition, while a preview is hidden', { environment: 'production', visibility: defaultVisibility }],
])('a repeated search with %s tests only its page and the changed instances', (_, filter) => {
  const catalog = new Catalog();
  const add = (number: number, environment: 'production' | 'ann-on-staging'): void => {
    const [name, id] = [`service-${1_000 + (number >> 2)}`, `id-${number % 4}`];
    catalog.add(
      listed(name, id, number + 1, { registration: registration(name, id, { tags: ['fleet'], environment }) }),
    );
  };
  for (let number = 0; number < 2_000; number++) add(number, number % 2 === 0 ? 'production' : 'ann-on-staging');
  for (const _search of [1, 2]) expect(catalog.select(filter, 2, 0).total).toBe(1_000);
  inOneGo(catalog.completing());
  add(2_000, 'production');
  using tests = vi.spyOn(RowFilter.prototype, 'matches');
  using visits = vi.spyOn(catalog, 'service');
  const { instances, total } = catalog.select(filter, 2, 900);
  expect([instances.map(keyOf), total]).toEqual([['service-1450 id-0', 'service-1450 id-2'], 1_001]);
  expect(tests.mock.calls.length + visits.mock.calls.length).toBeLessThan(20);
});
