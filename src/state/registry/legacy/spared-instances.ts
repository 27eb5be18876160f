import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import type { ExpiryItem, Instance } from '../../../shared/replicated/machine.ts';
import type { ReadonlyCatalog } from '../catalog/catalog.ts';
import { renewed } from '../catalog/renewal.ts';
import { heartbeatsExcused, positionOfTtl, withResult } from '../check-states.ts';
import type { ChangeHost, InstanceChanges } from '../instance-changes.ts';
import { presumptionOf } from '../presumptions.ts';

/**
 * Replays how earlier releases presumed that a silent instance still runs. Its lease is not renewed, so it expires as soon
 * as a leader of this release looks at it.
 * @returns the instance, unless a heartbeat or a failure came first
 */
export function spare(
  item: ExpiryItem,
  host: ChangeHost,
  catalog: ReadonlyCatalog,
  changes: InstanceChanges,
): Instance | undefined {
  const before = catalog.byLease(item.leaseId);
  if (before?.lastHeartbeatIndex !== item.heartbeatIndex || before.registration.source || !isTakenAsUp(before))
    return undefined;
  const ofTtl = positionOfTtl(before.registration);
  const checks = before.checks?.map((state, at) =>
    at === ofTtl ? withResult(state, heartbeatsExcused, changes.nextMoment()) : state,
  );
  const presumed = host.has.graceMarks ? 'grace' : 'up';
  if (checks) changes.setStates(before, checks, presumptionOf(before));
  else if (before.presumed !== presumed)
    changes.replace(before, renewed(before, before, 'unknown', ++host.revision, presumed));
  return catalog.byLease(item.leaseId);
}
