/**
 * A cold start makes instances `unknown`, although nearly all of them still run. If they lost their traffic, the first
 * instance that reports again would get the traffic of all others. So an instance that was `up` is *presumed* to be as it
 * was, until the registry observes it again or that observation is overdue (docs/failures.md). Likewise, an
 * instance that had failed is presumed to be unhealthy, so that it is no fallback, and the reports still show it.
 */

import type { CheckState } from '../../shared/replicated/checks/checks.ts';
import { conditionOf, isUnchecked } from '../../shared/replicated/conditions.ts';
import type { InstanceHeader, RegistrationHeader } from '../../shared/replicated/instance-header.ts';
import type { Presumption, StoredPresumption } from '../../shared/replicated/records.ts';

/** Returns what a cold start presumes about an instance. A second cold start keeps the presumption of the first. */
export function presumptionOf(instance: InstanceHeader): Presumption | undefined {
  const { health } = conditionOf(instance);
  if (health === 'up' || health === 'presumed') return 'up';
  return health === 'warning' || health === 'unhealthy' ? health : undefined;
}

/** Sets or removes the presumption. Only an `unknown` instance can have one. */
export function withPresumption<Known extends RegistrationHeader>(
  instance: InstanceHeader<Known>,
  presumption: StoredPresumption | undefined,
): InstanceHeader<Known> {
  const presumed = instance.status === 'unknown' ? presumption : undefined;
  if (presumed === instance.presumed) return instance;
  // A spread that adds a field would give each instance its own hidden class in V8, which slows all code that reads them.
  if (presumed) return Object.assign({}, instance, { presumed });
  const { presumed: _presumed, ...others } = instance;
  return others;
}

/**
 * Returns the presumption of an instance whose checks get these states. The presumption lasts while each check without a
 * result is still as the cold start left it. So it ends when a member reports that the result of a probe is overdue, and
 * when a registration adds a check. A failure is presumed until each check that had failed has a result.
 */
export function presumptionWith(
  before: InstanceHeader | undefined,
  states: readonly CheckState[],
): StoredPresumption | undefined {
  if (!before?.presumed) return undefined;
  if (before.presumed === 'unhealthy' && before.checks)
    return states.some((state) => isUnchecked(state, before)) ? 'unhealthy' : undefined;
  const isAwaited = ({ status, revision }: CheckState): boolean => status !== 'unknown' || revision <= before.revision;
  return states.every(isAwaited) ? before.presumed : undefined;
}
