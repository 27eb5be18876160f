/** A list counts its visible instances by service, without a scan. Its pages must equal those of a catalog without the others. */

import { expect, test } from 'vitest';
import { defaultVisibility, naming, withVisibility } from '../../../../src/shared/model/visibility.ts';
import type { InstanceFilter, InstanceKey } from '../../../../src/shared/replicated/queries/catalog-queries.ts';
import type { Visibility } from '../../../../src/shared/replicated/queries/visible-filter.ts';
import type { Environment } from '../../../../src/shared/replicated/records.ts';
import { Catalog } from '../../../../src/state/registry/catalog/catalog.ts';
import { registration } from '../../../harness/machine-driver.ts';
import { listed } from '../instances.ts';

const environments = [undefined, 'production', 'staging', 'staging-qa', 'ann-on-staging-qa'] as const;

/** Each service runs in other environments, so that each visibility hides some services completely. */
const rows = ['api', 'billing', 'manifest-agent', 'shop', 'web'].flatMap((name, at) =>
  environments
    .slice(name === 'manifest-agent' ? 0 : at)
    .map((environment, id) => ({ name, id: `i${id}`, environment })),
);

function catalogOf(some: readonly (InstanceKey & { environment: Environment | undefined })[]): Catalog {
  const catalog = new Catalog();
  for (const [at, { name, id, environment }] of some.entries()) {
    const metadata = { tags: [id], ...(environment && { environment }) };
    catalog.add(listed(name, id, at + 1, { registration: registration(name, id, metadata) }));
  }
  return catalog;
}

const isStandard = (environment = '') => !environment.includes('-');

test.each<[string, Visibility, (row: (typeof rows)[number]) => boolean]>([
  ['names nothing', defaultVisibility, ({ environment }) => isStandard(environment)],
  ['names a preview', naming(defaultVisibility, ['ann-on-staging-qa']), () => true],
  ['names a pattern', naming(defaultVisibility, ['staging-*']), (row) => row.environment !== 'ann-on-staging-qa'],
  [
    'reads some services in staging',
    { named: [], limit: { grants: [{ services: ['api', 's*'], environments: ['staging'] }] } },
    ({ name, environment = 'staging' }) => ['api', 'shop'].includes(name) && environment === 'staging',
  ],
  [
    'belongs to a node',
    { named: ['*'], limit: { grants: [{ services: ['web'] }], nodeId: 'i0' } },
    ({ name, id }) => name === 'web' || (name === 'manifest-agent' && id === 'i0'),
  ],
])('a caller that %s gets the pages of a catalog with only its instances', (_, visibility, isSeen) => {
  const [whole, part] = [catalogOf(rows), catalogOf(rows.filter(isSeen))];
  const pageOf = (catalog: Catalog, ...query: Parameters<Catalog['select']>) => {
    const { instances, total, hasMore } = catalog.select(...query);
    return { total, hasMore, keys: instances.map(({ registration: { name, id } }) => `${name}/${id}`) };
  };
  const filters: InstanceFilter[] = [
    {},
    { name: 's' },
    { services: ['api', 'web'] },
    { status: 'up' },
    { tags: ['i1'] },
  ];
  for (const filter of filters) {
    const shown = withVisibility(filter, visibility);
    for (const [offset, after] of rows.entries()) {
      expect(pageOf(whole, shown, 2, offset)).toEqual(pageOf(part, filter, 2, offset));
      expect(pageOf(whole, shown, 2, 0, after)).toEqual(pageOf(part, filter, 2, 0, after));
    }
  }
});
