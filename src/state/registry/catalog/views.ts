import { memoize } from '../../../shared/base/memoize.ts';
import { RecentMap } from '../../../shared/base/recent-map.ts';
import { processBudget } from '../../../shared/base/runtime/memory-budget.ts';
import type { CheckRecord } from '../../../shared/replicated/checks/checks.ts';
import { isInGrace, isInMaintenance, shownPresumption } from '../../../shared/replicated/conditions.ts';
import { isCheckOfNode } from '../../../shared/replicated/consul/compat.ts';
import { consulNameOf } from '../../../shared/replicated/consul/spellings.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { shownOf } from '../../../shared/replicated/maintenance.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { hideSecrets, shownInterfaces, shownTarget } from '../../../shared/replicated/secrets.ts';
import { copySetFields, isPlain, optionalClientFields } from '../../../shared/replicated/stored/fields.ts';
import { memoryOf } from '../../../shared/replicated/stored/logged-registration.ts';

/**
 * Caches the formatted timestamp of each second, without the milliseconds, because a list formats two times for each
 * instance. The cache covers a little over an hour: live instances share recent seconds, and older seconds are rarely
 * needed.
 */
const textOfSecond = memoize(new RecentMap<number, string>(8_192), (second) =>
  new Date(second * 1_000).toISOString().slice(0, -'000Z'.length),
);
const textOfMillisecond = Array.from({ length: 1_000 }, (_, ms) => `${String(ms).padStart(3, '0')}Z`);

/**
 * Formats a time as RFC 3339 in UTC, with milliseconds and a final `Z`.
 * @param epochMs whole milliseconds since the Unix epoch
 * @throws RangeError if the time is invalid
 */
export function formatTimestamp(epochMs: number): string {
  const second = Math.floor(epochMs / 1_000);
  return `${textOfSecond(second)}${textOfMillisecond[epochMs - second * 1_000]}`;
}

const records = new RecentMap<Instance, InstanceRecord>(processBudget.records, ({ registration }) =>
  memoryOf(registration),
);

/**
 * Returns the public record of an instance, without its secrets. An unchanged instance gives the same cached object, so encodings that are
 * cached for that object are reused too.
 */
export const toRecord = memoize(records, newRecord);

/** Works like `toRecord`, but bypasses the cache. Use it for a record that is needed once, or that the caller extends. */
export function newRecord(instance: Instance): InstanceRecord {
  const { registration, status, lastHeartbeatMs, registeredAtMs, revision, leaseId, maintenance } = instance;
  const record: InstanceRecord = {
    name: registration.name,
    id: registration.id,
    version: registration.version,
    interfaces: shownInterfaces(registration.interfaces),
    metadata: registration.metadata,
    ttl: registration.ttl,
    status,
    last_heartbeat: formatTimestamp(lastHeartbeatMs),
    registered_at: formatTimestamp(registeredAtMs),
    revision,
    lease_id: leaseId,
  };
  const { leaderToken } = instance;
  const presumed = shownPresumption(instance);
  const in_grace = isInGrace(instance);
  // The spreads below are slow, and after a restart of the cluster nearly every instance has `presumed`.
  if (!maintenance && !in_grace && isPlain(registration))
    return presumed ? Object.assign(record, { presumed }) : record;
  const { checks, source, datacenter, distance } = registration;
  const consul_name = consulNameOf(registration);
  return {
    ...record,
    ...(maintenance && shownOf(maintenance)),
    ...(isInMaintenance(instance) && { maintenance: true }),
    ...copySetFields(registration, optionalClientFields),
    ...(checks && { checks: checkRecordsOf(instance) }),
    ...(leaderToken !== undefined && { leader: true, leader_token: leaderToken }),
    ...(source && { source }),
    ...(datacenter && { datacenter, distance }),
    ...(registration.reported?.warning && { warning: true }),
    ...(presumed && { presumed }),
    ...(in_grace && { in_grace }),
    ...(consul_name && { consul_name }),
  };
}

function checkRecordsOf({ registration, checks = [] }: Instance): CheckRecord[] {
  return checks.flatMap(({ status, output, sinceMs }, position) => {
    const check = registration.checks?.[position];
    if (!check) return [];
    const { headers: _headers, body: _body, ...shown } = check;
    const target = shownTarget(check.target);
    const record = { ...shown, target, status, output: hideSecrets(output), since: formatTimestamp(sinceMs) };
    return isCheckOfNode(registration, position) ? { ...record, of_node: true } : record;
  });
}
