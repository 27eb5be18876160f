/** Chooses a few instances that can show that a large service keeps its minimum, so that a drain need not count them all. */

import { environmentOf, whyNotCounted } from '../../../shared/replicated/drains/guard.ts';
import { locatedOf } from '../../../shared/replicated/drains/servers.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import type { ListedService } from '../catalog/listed-service.ts';
import type { Row } from '../catalog/rows.ts';

/**
 * Returns the rows at the sites of `leaving`, and those at `minimum` further sites in each of the environments. Whether an
 * instance counts depends only on its own site, so the whole service has at least as many counting instances as this sample.
 */
export function sampleAround(
  service: ListedService,
  leaving: readonly Row[],
  environments: readonly Environment[],
  minimum: number,
): Row[] {
  const sites = service.sites();
  const sample = new Map<number, Row>();
  const takeSiteOf = (row: Row): void => {
    if (sample.has(row.leaseId)) return;
    sample.set(row.leaseId, row);
    for (const group of sites.groupsAt(locatedOf(row)))
      for (const each of group.list('all')) sample.set(each.leaseId, each);
  };
  for (const row of leaving) takeSiteOf(row);
  const missing = new Map(environments.map((environment) => [environment, minimum]));
  for (const row of service.headers()) {
    if (missing.size === 0) break;
    const environment = environmentOf(row);
    const needed = missing.get(environment);
    if (needed === undefined || sample.has(row.leaseId) || whyNotCounted(row) !== null) continue;
    takeSiteOf(row);
    if (needed > 1) missing.set(environment, needed - 1);
    else missing.delete(environment);
  }
  return [...sample.values()].sort((one, other) => one.leaseId - other.leaseId);
}
