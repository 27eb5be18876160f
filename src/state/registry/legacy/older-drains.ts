/** How drains are stored and counted at the older feature levels. */

import type { DrainedUnit, Shortfall } from '../../../shared/replicated/drains/guard.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { StoredMaintenance } from '../../../shared/replicated/maintenance.ts';

/** Returns what counts once towards a minimum at the cluster's level. */
export function unitAt({ has }: { readonly has: Capabilities }): DrainedUnit {
  if (has.processes) return 'processes';
  return has.servers ? 'servers' : 'registrations';
}

/**
 * Returns the settings of an instance as the cluster's level stores them.
 * @param previous the settings before the command
 */
export function adaptMaintenance(
  settings: StoredMaintenance,
  previous: StoredMaintenance | undefined,
  has: Capabilities,
): StoredMaintenance {
  if (has.guardedDrains) return settings;
  const staysWithoutReason = !has.maintenanceTakeover && previous?.draining && previous.reason === undefined;
  return {
    ...settings,
    reason: staysWithoutReason ? undefined : settings.reason,
    note: has.reasons ? settings.note : undefined,
    holders: undefined,
  };
}

/** Returns the refusal of a drain as a cluster without the capability `restartRuns` stores it. */
export function omitLabels(shortfall: Shortfall | null): Shortfall | null {
  if (!shortfall) return null;
  const { labels: _labels, ...unlabelled } = shortfall;
  return unlabelled;
}
