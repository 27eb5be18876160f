import { conditionOf } from '../../../shared/replicated/conditions.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import { isEngineSilent } from '../../../shared/replicated/nodes/engine-check.ts';
import type { Presumption } from '../../../shared/replicated/records.ts';

/** Returns what a cold start presumes about an instance at the cluster's level. */
export function adaptPresumption(
  presumption: Presumption | undefined,
  instance: InstanceHeader,
  has: Capabilities,
): Presumption | undefined {
  if (has.failedChecks || !instance.checks) return presumption;
  // The members of these levels take a silent container engine for an ordinary warning.
  if (conditionOf(instance).health === 'presumed' && instance.checks.some(isEngineSilent)) return 'warning';
  return presumption === 'unhealthy' ? undefined : presumption;
}
