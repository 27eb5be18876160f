import { type Comparison, comparisonsIn, type Shape } from '../../../shared/consul/filter.ts';
import { namesAnyEnvironment } from '../../../shared/model/selector/named-places.ts';

const environmentFields: readonly string[] = ['Service.Meta.environment', 'Service.Meta.manifest_environment'];

/** A filter that excludes an environment asks for the others. One that excludes an instance says nothing about environments. */
function namesPlace({ selector, operator, values, isNegated }: Comparison): boolean {
  const field = selector.join('.');
  if (field === 'Service.ID') return operator === '==' && !isNegated;
  if (field === 'Service.Tags') return values.some((tag) => namesAnyEnvironment(tag.toLowerCase()));
  return environmentFields.includes(field);
}

/** Returns whether a filter of `health/service` names an environment or an instance, and so chooses among all environments. */
export function filterNamesPlace(filter: string, shape: Shape): boolean {
  return filter !== '' && comparisonsIn(filter, shape).some(namesPlace);
}
