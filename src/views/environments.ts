import type { EnvironmentCounts } from '../model/overview.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import type { Vacancy } from '../roster/roster.ts';
import { productionFirst } from './verdict/needs.ts';

/**
 * Returns the instance counts for each environment in which a service has instances, has lost instances, or is needed.
 * Production comes first.
 * @param expired the failures whose instances are no longer listed
 */
export function countsOfEnvironments(
  service: ListedService | undefined,
  expired: readonly Vacancy[],
  isNeededInProduction: boolean,
): readonly EnvironmentCounts[] {
  const lost = { production: 0, staging: 0, development: 0 };
  for (const { of } of expired) {
    const { environment } = of;
    if (environment !== undefined) lost[environment]++;
  }
  return productionFirst.flatMap((environment) => {
    const instances = service?.sizeIn(environment) ?? 0;
    const isThere = instances + lost[environment] > 0 || (environment === 'production' && isNeededInProduction);
    const instances_up = service?.countsIn(environment).up ?? 0;
    return isThere ? { environment, instances, instances_up, instances_expired: lost[environment] } : [];
  });
}
