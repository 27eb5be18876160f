import type { EnvironmentCounts } from '../../shared/model/overview.ts';
import { isPreview } from '../../shared/replicated/environment-names.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import type { Vacancy } from '../roster/roster.ts';
import { inReportOrder } from './verdict/needs.ts';

/**
 * Returns the instance counts for each environment in which a service has instances, has lost instances, or is needed.
 * Production comes first. The counts describe a problem, so they omit the previews.
 * @param expired the failures whose instances are no longer listed
 */
export function countsOfEnvironments(
  service: ListedService | undefined,
  expired: readonly Vacancy[],
  isNeededInProduction: boolean,
): readonly EnvironmentCounts[] {
  const lost = new Map<Environment, number>();
  for (const { of } of expired) {
    const { environment } = of;
    if (environment !== undefined) lost.set(environment, (lost.get(environment) ?? 0) + 1);
  }
  const present = new Set([...(service?.environments.filter((each) => !isPreview(each)) ?? []), ...lost.keys()]);
  if (isNeededInProduction) present.add('production');
  return inReportOrder(present).map((environment) => ({
    environment,
    instances: service?.sizeIn(environment) ?? 0,
    instances_up: service?.countsIn(environment).up ?? 0,
    instances_expired: lost.get(environment) ?? 0,
  }));
}
