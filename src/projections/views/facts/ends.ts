/** Finds out when the earlier failures of a service have ended. */

import { type Sliced, slice } from '../../../shared/base/slices.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import { siteOfHeader } from '../../../shared/replicated/drains/addresses.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { silentSince } from '../../../shared/replicated/nodes/nodes.ts';
import { isRemoval } from '../../roster/observations.ts';
import { idOf, type Loss } from '../why/losses.ts';

/** Takes events with the newest first, so each map has the earliest such event among those that it has taken. */
class Recoveries {
  readonly #upById = new Map<string, RegistryEvent>();
  readonly #upBySite = new Map<string | undefined, RegistryEvent>();
  readonly #heardById = new Map<string, RegistryEvent>();

  take(event: RegistryEvent): void {
    const { instance } = event;
    if (isRemoval(event)) return;
    if (silentSince(instance) === undefined && instance.status !== 'unknown')
      this.#heardById.set(idOf(instance), event);
    if (!isTakenAsUp(instance)) return;
    this.#upById.set(idOf(instance), event);
    const site = siteOfHeader(instance);
    if (site !== undefined) this.#upBySite.set(site, event);
  }

  /**
   * A failure ends when its id is up again, or a later id at its site. The silence of a host agent ends with the agent's next
   * report, even if the instance then fails its check.
   */
  endOf({ instance }: Loss): RegistryEvent | undefined {
    const own = (silentSince(instance) === undefined ? this.#upById : this.#heardById).get(idOf(instance));
    const next = this.#upBySite.get(siteOfHeader(instance));
    return own ?? (next && next.instance.registeredAtMs > instance.lastHeartbeatMs ? next : undefined);
  }
}

/** Sets the `end` of each failure that the events show to be over. */
export function* notingEnds(failures: readonly Loss[], events: readonly RegistryEvent[]): Sliced<void> {
  const open = Map.groupBy(failures, ({ event, removal }) => (event ?? removal)?.revision);
  const recoveries = new Recoveries();
  for (const event of events.toReversed()) {
    if (open.size === 0) return;
    if (slice.isOver()) yield;
    for (const loss of open.get(event.revision) ?? []) {
      const end = recoveries.endOf(loss);
      if (end) loss.end = end;
    }
    open.delete(event.revision);
    recoveries.take(event);
  }
}
