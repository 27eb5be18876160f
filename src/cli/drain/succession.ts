/** A process can return from a restart with a new id. It is recognised by its address. */

import type { PastChange } from '../../shared/model/history.ts';
import { isProbed, needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import { machineOf, sharesAddress, siteOf } from '../../shared/replicated/drains/addresses.ts';
import { isGuarded } from '../../shared/replicated/drains/guard.ts';
import { otherIdsOf } from '../../shared/replicated/drains/processes.ts';
import { apartFrom, serversOf, workersOf } from '../../shared/replicated/drains/servers.ts';
import { startOfCrashLoop } from '../../shared/replicated/drains/short-failures.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { type DrainClient, isTemporary } from './target.ts';

/** Returns a removed instance as it was while it served. */
export const recordOf = ({ record }: PastChange): InstanceRecord => ({ ...record, status: 'up' });

/** Returns the latest removals of a service's instances, with the newest first. */
export async function removalsOf(
  client: DrainClient,
  name: string,
  signal?: AbortSignal,
): Promise<readonly PastChange[]> {
  return (await client.history({ services: [name], types: ['deregistered', 'expired'], limit: 1_000 }, { signal }))
    .changes;
}

export const isAtSiteOf = (one: InstanceRecord, other: InstanceRecord): boolean =>
  siteOf(one) !== undefined && siteOf(one) === siteOf(other);

/**
 * Returns the instance that has taken the place of another one, whose address must not be shared.
 * @param former the latest known record of the instance, which may still be listed
 */
export function successorOf(former: InstanceRecord, instances: readonly InstanceRecord[]): InstanceRecord | undefined {
  return newestOf(
    apartFrom(former, instances).filter(
      (each) => each.id !== former.id && each.lease_id > former.lease_id && isAtSiteOf(former, each),
    ),
  );
}

/** Returns the ids that a killed process has left at the address of an instance, and whose heartbeats are not overdue yet. */
export function listedPredecessorsOf(
  own: InstanceRecord | undefined,
  instances: readonly InstanceRecord[],
): InstanceRecord[] {
  if (!own) return [];
  const replaced = serversOf(instances.filter((each) => isAtSiteOf(own, each))).flatMap((server) =>
    server.isSuspected ? server.instances : [],
  );
  return replaced.some(({ id }) => id === own.id) ? [] : replaced.filter(canGetTraffic);
}

/** A failed probe passes again as soon as the successor listens, but overdue heartbeats are final for a killed process. */
function canGetTraffic(record: InstanceRecord): boolean {
  const { draining, checks = [] } = record;
  const failing = checks.filter(({ status }) => status !== 'passing');
  return isGuarded(record) || (!draining && failing.length > 0 && failing.every(isProbed));
}

/** Returns the predecessors that bring traffic to an instance, or will do so after their next probe. */
export function predecessorsInUse(
  own: InstanceRecord | undefined,
  instances: readonly InstanceRecord[],
): InstanceRecord[] {
  const predecessors = listedPredecessorsOf(own, instances);
  // While nothing is up at the address, a repair need not wait.
  return [own, ...predecessors].some((each) => each?.status === 'up') ? predecessors : [];
}

export function newestOf(instances: readonly InstanceRecord[]): InstanceRecord | undefined {
  return instances.toSorted((one, other) => other.lease_id - one.lease_id)[0];
}

/** Returns the successor, worker or other id that has inherited the drain of an instance, or else the instance itself. */
export async function findHeir(client: DrainClient, key: InstanceKey): Promise<InstanceKey> {
  const { name, id } = key;
  try {
    const listed = await client.getInstances(name);
    const known = listed.some((each) => each.id === id)
      ? listed
      : [...listed, ...(await removalsOf(client, name)).map(recordOf)];
    const former = known.find((each) => each.id === id);
    const heir = former?.draining && !sharesAddress(former, apartFrom(former, known)) && successorOf(former, known);
    if (!heir) {
      const hasLeft = former && !listed.includes(former);
      const beside = hasLeft ? [...workersOf(former, listed), ...otherIdsOf(former, listed)] : [];
      return { name, id: beside.find(({ draining }) => draining)?.id ?? id };
    }
    const { changes } = await client.history({
      services: [name],
      instance_id: heir.id,
      types: ['registered'],
      // Without heartbeats, only an earlier life without a drain shows a peer that has returned from its own restart.
      limit: needsHeartbeats(former) ? 1 : 1_000,
    });
    return changes.length > 0 && changes.every(({ record }) => record.draining) ? { name, id: heir.id } : key;
  } catch (error) {
    if (isTemporary(error)) throw error;
    // A token may change an instance without the right to read it. The write reports any other cause.
    return key;
  }
}

function startOfLoop(own: InstanceRecord, removals: readonly PastChange[], isShared: boolean): PastChange | undefined {
  const ends = removals.filter((each) => each.record.id === own.id || (!isShared && isAtSiteOf(own, recordOf(each))));
  return startOfCrashLoop(ends, ({ at, record }) => Date.parse(at) - Date.parse(record.registered_at));
}

/** Returns since when a removed instance has been down. The short lives of a crash loop do not interrupt that time. */
export function downSince(last: PastChange, removals: readonly PastChange[], isShared: boolean): string {
  return (startOfLoop(recordOf(last), removals, isShared) ?? last).at;
}

/** Whether the lives before this one were those of a crash loop. */
export function isInCrashLoop(own: InstanceRecord, removals: readonly PastChange[]): boolean {
  return startOfLoop(own, removals, false) !== undefined;
}

/**
 * Returns a serving instance that may be the process of a dead one, with a new id and a new port. It has appeared on the same
 * host after the death, and is not the return of another instance.
 * @param removal the removal of the dead instance, unless it is still listed
 */
export function possibleReturnOf(
  dead: InstanceRecord,
  removal: PastChange | undefined,
  instances: readonly InstanceRecord[],
  removals: readonly PastChange[],
): InstanceRecord | undefined {
  const diedAt = removal?.type !== 'deregistered' && needsHeartbeats(dead) ? dead.last_heartbeat : removal?.at;
  if (diedAt === undefined) return undefined;
  const earlier = [...instances, ...removals.map(recordOf)].filter(
    (each) => each.id !== dead.id && each.registered_at < diedAt,
  );
  return instances
    .filter((each) => each.registered_at >= diedAt && isGuarded(each) && machineOf(each) === machineOf(dead))
    .find(
      (each) => !earlier.some((other) => other.id === each.id || (isAtSiteOf(other, each) && !isAtSiteOf(dead, each))),
    );
}
