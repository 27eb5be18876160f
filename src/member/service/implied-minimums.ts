/** Gives the request of a restart its implied minimum, so that the log entry of the drain decides about the turn. */

import { findSiblings, impliedMinimum, runsElsewhere } from '../../shared/model/drains/implied-minimum.ts';
import { type WhyNotCounted, whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { isLaterStep } from '../../shared/replicated/drains/runs.ts';
import { standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import type { MaintenanceUpdate } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import { instancesOfService, withSpelling } from '../../state/registry/drains/drains.ts';

type Request = Pick<MaintenanceUpdate, 'draining' | 'restart' | 'run' | 'force' | 'min_up'>;

/**
 * Returns the minimum for the restart of some instances of a service, or `undefined` if none is implied. A request with
 * a `min_up` of its own keeps that value, which may be 0.
 */
export function findImpliedMinimum(
  { draining, restart, run, force, min_up }: Request,
  catalog: ReadonlyCatalog,
  name: string,
  ids: readonly string[],
): number | undefined {
  if (!draining || !restart || isLaterStep(run) || force || min_up !== undefined || standsForNodes(name))
    return undefined;
  const instances = instancesOfService(catalog, name).map(withSpelling);
  const stopped = instances.filter(({ registration }) => ids.includes(registration.id));
  // One minimum applies to all these instances, so an only instance in another environment must not get it.
  const isImplied = stopped.every((own) => {
    const siblings = findSiblings(own, instances, ids);
    const has = (why: WhyNotCounted | null) =>
      siblings.some((each) => whyNotCounted(each) === why && runsElsewhere(own, each));
    // An instance with a warning, such as a standby, is enough for this minimum, but the guard would not count it.
    return has(null) || (!has('warning') && siblings.some((each) => runsElsewhere(own, each)));
  });
  return stopped.length > 0 && isImplied ? impliedMinimum : undefined;
}
