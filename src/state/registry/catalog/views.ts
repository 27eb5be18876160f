import { memoize } from '../../../shared/base/memoize.ts';
import { RecentMap } from '../../../shared/base/recent-map.ts';
import { processBudget } from '../../../shared/base/runtime/memory-budget.ts';
import type { Check, CheckRecord } from '../../../shared/replicated/checks/checks.ts';
import { isInMaintenance, shownPresumption } from '../../../shared/replicated/conditions.ts';
import { isCheckOfNode } from '../../../shared/replicated/consul/compat.ts';
import { hashOf } from '../../../shared/replicated/consul/node-instance-key.ts';
import { consulNameOf } from '../../../shared/replicated/consul/spellings.ts';
import { processOf } from '../../../shared/replicated/drains/processes.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { shownOf } from '../../../shared/replicated/maintenance.ts';
import { shownMetadata } from '../../../shared/replicated/metadata-secrets.ts';
import type { InstanceRecord, Registration } from '../../../shared/replicated/records.ts';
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

type RecordDraft = { -readonly [Field in keyof InstanceRecord]: InstanceRecord[Field] };

/** Works like `toRecord`, but bypasses the cache. Use it for a record that is needed once, or that the caller extends. */
export function newRecord(instance: Instance): InstanceRecord {
  const { registration, status, lastHeartbeatMs, registeredAtMs, revision, leaseId, maintenance } = instance;
  const record: RecordDraft = {
    name: registration.name,
    id: registration.id,
    version: registration.version,
    interfaces: shownInterfaces(registration.interfaces),
    metadata: shownMetadata(registration.metadata),
    ttl: registration.ttl,
    status,
    last_heartbeat: formatTimestamp(lastHeartbeatMs),
    registered_at: formatTimestamp(registeredAtMs),
    revision,
    lease_id: leaseId,
  };
  // The optional fields are assigned, because an object with fields after a spread takes many times as long to build.
  if (maintenance) Object.assign(record, shownOf(maintenance));
  if (isInMaintenance(instance)) record.maintenance = true;
  const isUsual = isPlain(registration);
  if (!isUsual) addRegisteredFields(record, instance);
  const presumed = shownPresumption(instance);
  if (presumed) record.presumed = presumed;
  const consulName = isUsual ? undefined : consulNameOf(registration);
  if (consulName) record.consul_name = consulName;
  const key = registration.compat && processKeyOf(registration);
  if (key) record.process = key;
  return record;
}

/** A hash would let a reader test guesses of a password, so the key covers only what a record shows of the texts. */
const processKeyOf = memoize(new WeakMap<Registration, string>(), (registration: Registration): string => {
  const checks = registration.checks?.map((check) => ({ ...check, target: shownTarget(check.target) }));
  const text = processOf({ ...registration, checks, metadata: shownMetadata(registration.metadata) });
  return text ? hashOf(`${registration.name} ${text}`) : '';
});

function addRegisteredFields(record: RecordDraft, instance: Instance): void {
  const { registration, leaderToken } = instance;
  const { checks, source, datacenter, distance } = registration;
  copySetFields(registration, optionalClientFields, record);
  if (checks) record.checks = checkRecordsOf(instance);
  if (leaderToken !== undefined) Object.assign(record, { leader: true, leader_token: leaderToken });
  if (source) record.source = source;
  if (datacenter) Object.assign(record, { datacenter, distance });
  if (registration.reported?.warning) record.warning = true;
}

function checkRecordsOf({ registration, checks = [] }: Instance): CheckRecord[] {
  const records: CheckRecord[] = [];
  for (const [position, { status, output, sinceMs }] of checks.entries()) {
    const check = registration.checks?.[position];
    if (!check) continue;
    const target = shownTarget(check.target);
    const state = { target, status, output: hideSecrets(output), since: formatTimestamp(sinceMs) };
    const record: CheckRecord = Object.assign({}, withoutSecrets(check), state);
    records.push(isCheckOfNode(registration, position) ? Object.assign(record, { of_node: true }) : record);
  }
  return records;
}

function withoutSecrets(check: Check): Omit<Check, 'headers' | 'body'> {
  if (!('headers' in check || 'body' in check)) return check;
  const { headers: _headers, body: _body, ...shown } = check;
  return shown;
}
