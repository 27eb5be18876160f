import { expect, test, vi } from 'vitest';
import {
  mergingPages,
  mergingService,
  type RegionSearch,
  selectingNearest,
} from '../../../../src/member/service/regions/merged-searches.ts';
import { inOneGo, type Sliced } from '../../../../src/shared/base/slices.ts';
import { defaultTtlPolicy } from '../../../../src/shared/model/lease-times.ts';
import { nearestInstances } from '../../../../src/shared/model/regions/nearest.ts';
import { parseRegistration } from '../../../../src/shared/model/validation/instance-requests.ts';
import type { Instance } from '../../../../src/shared/replicated/machine.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { Page } from '../../../../src/state/registry/catalog/page.ts';

/** A search pauses after about 1,000 steps. */
const perRegion = 1_500;

function regionOf(datacenter: string, distance: number): RegionSearch & { readonly catalog: Catalog } {
  const catalog = new Catalog();
  const body = { name: 'web', version: '1.0.0', interfaces: { TCP: '10.0.0.1:80' } };
  const common = {
    ...parseRegistration(body, defaultTtlPolicy, () => 'unused'),
    source: datacenter,
    datacenter,
    distance,
  };
  for (let leaseId = 1; leaseId <= perRegion; leaseId++) {
    catalog.add({ registration: { ...common, id: `${datacenter}-${leaseId}` }, leaseId, status: 'up' } as Instance);
  }
  return { catalog, filter: { datacenter, version: '^1' } };
}

function* instancesOf(selecting: Sliced<{ readonly instances: readonly Instance[] }>): Sliced<readonly Instance[]> {
  return (yield* selecting).instances;
}

test.each<[string, (searches: readonly RegionSearch[]) => Sliced<readonly Instance[]>, number]>([
  ['a lookup in all regions', (searches) => mergingService(searches, 'web', false), 2 * perRegion],
  ['a lookup in the nearest region', (searches) => mergingService(searches, 'web', true), perRegion],
  ['a list of all regions', (searches) => instancesOf(mergingPages(searches, 5_000, 0)), 2 * perRegion],
  [
    'a list of the nearest regions',
    (all) => instancesOf(selectingNearest(all, new Page(5_000, 0, undefined))),
    perRegion,
  ],
])('%s shows the state at its first step', (_, searching, count) => {
  const [far, near] = [regionOf('asia', 200), regionOf('us', 100)];
  const work = searching([far, near]);
  expect(work.next().done).toBe(false);
  for (const instance of [...near.catalog.all()]) near.catalog.remove(instance);
  const found = inOneGo(work);
  expect(found).toHaveLength(count);
  expect(found.filter(({ registration }) => registration.datacenter === 'us')).toHaveLength(perRegion);
});

const states = ['up', 'unknown', 'unhealthy'].flatMap((status) => [
  { status },
  { status, maintenance: { draining: true, weight: 100 } },
]);

function withOneInstance(state: object, place: { datacenter?: string; distance?: number }, version = '1.0.0') {
  const catalog = new Catalog();
  const body = { name: 'web', version, interfaces: { TCP: '10.0.0.1:80' } };
  const registration = { ...parseRegistration(body, defaultTtlPolicy, () => `${place.datacenter}-1`), ...place };
  catalog.add({ registration, leaseId: 1, ...state } as Instance);
  return { catalog, filter: { datacenter: place.datacenter, version: '^1' } };
}

test('a lookup in the nearest region follows the rule of the clients, whatever the states of the instances are', () => {
  for (const here of states) {
    for (const there of states) {
      const searches = [withOneInstance(here, {}), withOneInstance(there, { datacenter: 'us', distance: 1 })];
      const expected = nearestInstances(searches.flatMap(({ catalog }) => [...catalog.all()]));
      expect(inOneGo(mergingService(searches, 'web', true)), JSON.stringify({ here, there })).toEqual(expected);
    }
  }
});

test.each([
  ['does not search the copies while a local instance is usable', '1.0.0', [undefined], 0],
  ['ignores a usable local instance that the filter excludes', '2.0.0', ['us'], 1],
])('a lookup in the nearest region %s', (_, localVersion, regions, searchesOfCopies) => {
  const copies = withOneInstance({ status: 'up' }, { datacenter: 'us', distance: 1 });
  const searching = vi.spyOn(copies.catalog, 'selectingOf');
  const found = inOneGo(mergingService([withOneInstance({ status: 'up' }, {}, localVersion), copies], 'web', true));
  expect(found.map(({ registration }) => registration.datacenter)).toEqual(regions);
  expect(searching).toHaveBeenCalledTimes(searchesOfCopies);
});
