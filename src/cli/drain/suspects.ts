/**
 * An instance that is silent since another one took its address is either dead, or a peer whose heartbeat is not due yet.
 * The registry must decide at once, and can err both ways. A command can wait for that heartbeat.
 */

import { sleep } from '../../client/calls/facilities.ts';
import { findSuperseded } from '../../shared/model/drains/addresses.ts';
import { environmentOf, isGuarded, whyNotCounted } from '../../shared/model/drains/guard.ts';
import { serversOf, workersOf } from '../../shared/model/drains/servers.ts';
import type { InstanceRecord, MaintenanceUpdate } from '../../shared/model/records.ts';
import { countWithout, hasRoom } from './caller-guard.ts';
import { HeldBack, maxEvidenceMs } from './held-back.ts';
import { type DrainContext, WaitingCause } from './progress.ts';

export const suspectText = 'An instance has been silent since another one took its address.';

/** A heartbeat is missed this long after its interval. */
const lateMs = 2_000;

const lookMs = 500;

const patienceMsFor = ({ ttl }: InstanceRecord): number => ttl.heartbeat_interval * 1_000 + lateMs;

/** Returns the suspected servers' instances, and the workers that have been silent since their server got another one. */
function suspectsAmong(instances: readonly InstanceRecord[]): InstanceRecord[] {
  return serversOf(instances)
    .flatMap((server) =>
      server.isSuspected
        ? server.instances
        : findSuperseded(server.instances).filter((each) => each.last_heartbeat > each.registered_at),
    )
    .filter((each) => whyNotCounted(each) === null && patienceMsFor(each) <= maxEvidenceMs);
}

/**
 * Reads the instances of a service until no suspect decides whether the drain keeps the minimum, and returns them.
 * @throws HeldBack if a suspect that the drain needs has missed its heartbeat
 */
export async function outwaitSuspects(
  read: () => Promise<readonly InstanceRecord[]>,
  { id, force, min_up }: MaintenanceUpdate,
  { facilities, report, stopped }: DrainContext,
): Promise<readonly InstanceRecord[]> {
  const startMs = facilities.monotonicMs();
  const cause = new WaitingCause(report);
  for (;;) {
    const instances = await read();
    const record = instances.find((each) => each.id === id);
    if (!record || force || !isGuarded(record)) return instances;
    const ids = [id, ...workersOf(record, instances).map((each) => each.id)];
    const suspects = suspectsAmong(instances).filter(
      (each) => !ids.includes(each.id) && environmentOf(each) === environmentOf(record),
    );
    const suspectIds = suspects.map((each) => each.id);
    const count = countWithout({ record, instances, ids }, suspectIds, min_up);
    if (hasRoom(count) || count.counting_total + suspects.length < count.min_up) return instances;
    const waitedMs = facilities.monotonicMs() - startMs;
    if (suspects.every((each) => waitedMs >= patienceMsFor(each))) throw new HeldBack(count, suspectText);
    cause.note(suspectText);
    await sleep(facilities, lookMs, stopped);
    stopped?.throwIfAborted();
  }
}
