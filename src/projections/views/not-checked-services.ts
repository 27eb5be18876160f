import { type Sliced, slice } from '../../shared/base/slices.ts';
import { TopN } from '../../shared/base/top-n.ts';
import type { Overview } from '../../shared/model/overview.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import { mayLackChecks } from './verdict/not-checked.ts';
import { tallying } from './verdict/tally.ts';

const maxNames = 10;

/** Counts for the overview the serving instances that nothing checks. */
export function* findingNotCheckedServices(catalog: ReadonlyCatalog): Sliced<Pick<Overview, 'not_checked'>> {
  const services = new TopN<string>(maxNames, (one, other) => one < other);
  let instances = 0;
  for (const service of catalog.allServices()) {
    if (slice.isOver()) yield;
    if (![...service.profiles()].some(mayLackChecks)) continue;
    const before = instances;
    for (const [environment, { notChecked }] of yield* tallying(service))
      if (!isPreview(environment)) instances += notChecked;
    if (instances > before) services.take(service.name);
  }
  return instances > 0 ? { not_checked: { instances, services: services.items, services_total: services.total } } : {};
}
