import { getHeapStatistics } from 'node:v8';
import { madeOnce } from '../../base/made-once.ts';
import { RecentMap } from '../../base/recent-map.ts';
import type { CheckRecord } from '../../model/checks/checks.ts';
import type { Instance } from '../../model/machine.ts';
import { shownOf } from '../../model/maintenance.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { memoryOf } from '../../model/stored/logged-registration.ts';

/**
 * From a second to its text, up to the point before the milliseconds: a list says two times for each of its instances. An
 * hour and a bit: instances that report share their seconds, and what came before is soon asked for no more.
 */
const textOfSecond = madeOnce(new RecentMap<number, string>(8_192), (second) =>
  new Date(second * 1_000).toISOString().slice(0, -'000Z'.length),
);
const textOfMillisecond = Array.from({ length: 1_000 }, (_, ms) => `${String(ms).padStart(3, '0')}Z`);

/** RFC 3339, UTC, milliseconds, `Z`. @param epochMs whole milliseconds. @throws RangeError for a time that is none */
export function formatTimestamp(epochMs: number): string {
  const second = Math.floor(epochMs / 1_000);
  return `${textOfSecond(second)}${textOfMillisecond[epochMs - second * 1_000]}`;
}

/** Estimated, because these records keep registrations in memory that were replaced since, and their encodings. */
const maxRecordBytes = Math.min(32 * 1024 * 1024, getHeapStatistics().heap_size_limit / 32);

const records = new RecentMap<Instance, InstanceRecord>(maxRecordBytes, ({ registration }) => memoryOf(registration));

/**
 * The instance as every read shows it. Whoever shows it again while it has not changed gets the same object, and with it
 * all that was made of that.
 */
export const toRecord = madeOnce(records, (instance: Instance) => {
  const { registration, status, lastHeartbeatMs, registeredAtMs, revision, leaseId, maintenance } = instance;
  const record: InstanceRecord = {
    name: registration.name,
    id: registration.id,
    version: registration.version,
    interfaces: registration.interfaces,
    metadata: registration.metadata,
    ttl: registration.ttl,
    status,
    last_heartbeat: formatTimestamp(lastHeartbeatMs),
    registered_at: formatTimestamp(registeredAtMs),
    revision,
    lease_id: leaseId,
  };
  const { permanent, checks } = registration;
  if (!maintenance && !permanent && !checks) return record;
  return {
    ...record,
    ...(maintenance && shownOf(maintenance)),
    ...(permanent && { permanent }),
    ...(checks && { checks: checkRecordsOf(instance) }),
  };
});

function checkRecordsOf({ registration, checks = [] }: Instance): CheckRecord[] {
  return checks.flatMap(({ status, output, sinceMs }, position) => {
    const check = registration.checks?.[position];
    if (!check) return [];
    const { headers: _headers, body: _body, ...shown } = check;
    return { ...shown, status, output, since: formatTimestamp(sinceMs) };
  });
}
