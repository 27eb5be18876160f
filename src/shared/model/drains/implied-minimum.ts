/**
 * A safe restart keeps one instance of a service up even if the service declares no minimum. This minimum is only part of
 * the restart's request, so it raises no alarm, and refuses no other drain.
 */

import { siteOf } from '../../replicated/drains/addresses.ts';
import { type AnyInstance, environmentOf, registrationOf } from '../../replicated/drains/guard.ts';
import { minUpOf } from '../../replicated/drains/min-up.ts';
import { locatedOf, serverOf } from '../../replicated/drains/servers.ts';
import { isPreview } from '../../replicated/environment-names.ts';

export const impliedMinimum = 1;

/** Returns the local instances with the environment and the spelling of `own`, which share their minimum with it. */
function findAlike<Each extends AnyInstance>(own: Each, instances: readonly Each[]): Each[] {
  return instances.filter(
    (each) =>
      registrationOf(each).datacenter === undefined &&
      environmentOf(each) === environmentOf(own) &&
      each.consul_name === own.consul_name,
  );
}

/** A preview has no minimum, and a declared one, which may be 0, replaces the implied one. */
export function mayImplyMinimum(own: AnyInstance, instances: readonly AnyInstance[]): boolean {
  const declares = (each: AnyInstance): boolean => minUpOf(registrationOf(each).metadata) !== undefined;
  return !isPreview(environmentOf(own)) && ![own, ...findAlike(own, instances)].some(declares);
}

/**
 * Returns the instances that give a restart of `own` the implied minimum, unless they belong to its process.
 * @param instances the instances of the service
 * @param ids the instances that the restart stops
 */
export function findSiblings<Each extends AnyInstance>(
  own: Each,
  instances: readonly Each[],
  ids: readonly string[],
): Each[] {
  if (!mayImplyMinimum(own, instances)) return [];
  return findAlike(own, instances).filter((each) => !ids.includes(registrationOf(each).id));
}

/** Returns whether two instances are surely different processes. An id at the same site may be a worker, or an earlier id. */
export function runsElsewhere(own: AnyInstance, other: AnyInstance): boolean {
  const placeOf = (each: AnyInstance) => siteOf(locatedOf(each)) ?? serverOf(each);
  return placeOf(own) === undefined || placeOf(own) !== placeOf(other);
}
