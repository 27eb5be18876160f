/**
 * An instance that is silent since another one took its address is either dead, or a peer whose heartbeat is not due yet.
 * The registry must decide at once, and can err both ways. A command can wait for that heartbeat.
 */

import { sleep } from '../../client/calls/facilities.ts';
import { shortfallIn } from '../../shared/model/drains/refusal.ts';
import type { MaintenanceResult } from '../../shared/model/results.ts';
import { findSuperseded } from '../../shared/replicated/drains/addresses.ts';
import { environmentOf, isGuarded, whyNotCounted } from '../../shared/replicated/drains/guard.ts';
import { serversOf, workersOf } from '../../shared/replicated/drains/servers.ts';
import type { InstanceRecord, MaintenanceUpdate } from '../../shared/replicated/records.ts';
import { countWithout, hasRoom } from './caller-guard.ts';
import { HeldBack, maxEvidenceMs } from './held-back.ts';
import { type DrainContext, WaitingCause } from './progress.ts';

export const suspectText = 'An instance has been silent since another one took its address.';

/** A heartbeat is missed this long after its interval. */
const lateMs = 2_000;

const lookMs = 500;

const patienceMsFor = ({ ttl }: InstanceRecord): number => ttl.heartbeat_interval * 1_000 + lateMs;

/**
 * Returns the suspects that remain after the heartbeats since an earlier read. A server that recycles its workers always
 * has one that is newer than the heartbeats of the others, so a newer worker must not bring a suspicion back. But a crash
 * loop also produces new workers. A recycled worker deregisters and a killed one does not, so a server never counts for more
 * workers than those of the earlier read that have sent a heartbeat or have left.
 */
export function withoutClearedWorkers(
  suspects: readonly InstanceRecord[],
  instances: readonly InstanceRecord[],
  earlier: readonly InstanceRecord[],
): InstanceRecord[] {
  const heartbeatsOf = (records: readonly InstanceRecord[]) =>
    new Map(records.map(({ id, last_heartbeat }) => [id, last_heartbeat]));
  const [before, now] = [heartbeatsOf(earlier), heartbeatsOf(instances)];
  const hasChanged = ({ id }: InstanceRecord): boolean => before.get(id) !== now.get(id);
  const counts = (each: InstanceRecord): boolean => whyNotCounted(each) === null;
  const cleared = serversOf(instances).flatMap(({ instances: workers, isSuspected }) => {
    const doubted = workers.filter((each) => suspects.includes(each) && counts(each));
    const [any] = doubted;
    if (!any || isSuspected) return [];
    const proven = workersOf(any, earlier).filter((each) => counts(each) && hasChanged(each)).length;
    const undoubted = workers.filter(counts).length - doubted.length;
    return doubted.filter(hasChanged).slice(0, Math.max(0, proven - undoubted));
  });
  return suspects.filter((each) => !cleared.includes(each));
}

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

/** The calls of one plain drain. */
export interface PlainDrain {
  read(): Promise<readonly InstanceRecord[]>;
  write(update: MaintenanceUpdate): Promise<MaintenanceResult>;
}

/**
 * Writes a drain as soon as no suspect decides whether it keeps the minimum.
 * @throws HeldBack if a suspect that the drain needs has missed its heartbeat
 */
export async function drainBesideSuspects(
  { read, write }: PlainDrain,
  update: MaintenanceUpdate,
  { facilities, report, stopped }: DrainContext,
): Promise<MaintenanceResult> {
  const startMs = facilities.monotonicMs();
  const cause = new WaitingCause(report);
  let first: readonly InstanceRecord[] | undefined;
  for (;;) {
    const instances = await read();
    first ??= instances;
    const record = instances.find(({ id }) => id === update.id);
    if (!record || update.force || !isGuarded(record)) return write(update);
    const seen = { record, instances, ids: [record, ...workersOf(record, instances)].map(({ id }) => id) };
    const suspects = withoutClearedWorkers(suspectsAmong(instances), instances, first).filter(
      (each) => !seen.ids.includes(each.id) && environmentOf(each) === environmentOf(record),
    );
    const suspectIds = suspects.map(({ id }) => id);
    const count = countWithout(seen, suspectIds, update.min_up);
    if (count.min_up === 0 || count.counting_total + suspects.length < count.min_up) return write(update);
    if (hasRoom(count)) {
      // Another drain can take the room after this read. The registry would then grant this one by counting the
      // suspects, unless the request raises the minimum by their number.
      const countedSuspects = countWithout(seen, [], update.min_up).counting_total - count.counting_total;
      if (countedSuspects <= 0) return write(update);
      try {
        return await write({ ...update, min_up: count.min_up + countedSuspects });
      } catch (error) {
        if (!shortfallIn(error)) throw error;
      }
    }
    const waitedMs = facilities.monotonicMs() - startMs;
    if (suspects.every((each) => waitedMs >= patienceMsFor(each))) throw new HeldBack(count, suspectText);
    cause.note(suspectText);
    await sleep(facilities, lookMs, stopped);
    stopped?.throwIfAborted();
  }
}
