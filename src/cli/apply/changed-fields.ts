import { isObject } from '../../shared/base/is-object.ts';
import { isLoopback } from '../../shared/base/loopback.ts';
import { foundKeys } from '../../shared/model/checks/mcp-findings.ts';
import { positionOfMcp } from '../../shared/model/checks/mcp-tools.ts';
import { owningNodeKey } from '../../shared/replicated/access/node-limits.ts';
import { type Check, type CheckRecord, isProbed } from '../../shared/replicated/checks/checks.ts';
import { endpointOf } from '../../shared/replicated/endpoints.ts';
import { hasUrlSecrets, shownMetadata, withStoredUrls } from '../../shared/replicated/metadata-secrets.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { hasSecret, shownInterfaces, shownTarget } from '../../shared/replicated/secrets.ts';
import { optionalClientFields } from '../../shared/replicated/stored/fields.ts';
import { sortedJson } from '../../shared/replicated/validation/json-values.ts';
import { addedKeys } from './lookups.ts';
import type { FileEntry } from './services-file.ts';

/** `permanent` and `checks` have rules of their own, and no permanent instance has `confirms_handover`. */
const comparedByValue = optionalClientFields.filter(
  (name) => !['permanent', 'checks', 'confirms_handover'].includes(name),
);

/** The fields in which a record differs from an entry, as far as a read shows it. */
export function changedFields(
  { body, complete }: Pick<FileEntry, 'body' | 'complete'>,
  record: InstanceRecord,
): readonly string[] {
  // A secret in a record that was read is a change, because the user has written it in place of the hidden form.
  const { interfaces, metadata, checks = [] } = isFromRead(body) ? complete : withoutSecrets(complete);
  const listed = record.checks ?? [];
  const probed = positionOfMcp(checks) < 0 ? {} : Object.fromEntries(foundKeys.map((key) => [key, undefined]));
  const added = owningNodeKey in complete.metadata ? probed : { ...probed, [owningNodeKey]: undefined };
  const isSame = {
    version: complete.version === record.version,
    interfaces: sortedJson(interfaces) === sortedJson(record.interfaces),
    // The registry counts another order of the metadata's keys as a change, so the keys are not sorted here.
    metadata: JSON.stringify({ ...metadata, ...added }) === JSON.stringify({ ...record.metadata, ...added }),
    ttl: sortedJson({ ...record.ttl, ...body.ttl }) === sortedJson(record.ttl),
    permanent: record.permanent === complete.permanent,
    ...Object.fromEntries(
      comparedByValue.map((name) => [name, sortedJson([complete[name]]) === sortedJson([record[name]])]),
    ),
    checks: checks.length === listed.length && checks.every((check, at) => isSameCheck(check, listed[at])),
  };
  return Object.entries(isSame).flatMap(([field, same]) => (same ? [] : field));
}

function isFromRead(body: FileEntry['body']): boolean {
  return 'revision' in body || (body.checks ?? []).some((check) => 'since' in check);
}

function withoutSecrets(complete: FileEntry['complete']): FileEntry['complete'] {
  const checks = complete.checks?.map((check) => ({ ...check, target: shownTarget(check.target) }));
  return {
    ...complete,
    interfaces: shownInterfaces(complete.interfaces),
    metadata: shownMetadata(complete.metadata),
    checks,
  };
}

/** One value that a file changes. `from` is absent if the value is new, and `to` is absent if it is removed. */
export interface FileDifference {
  readonly field: string;
  readonly from?: unknown;
  readonly to?: unknown;
}

/** The values of the version, the interfaces and the metadata that an entry changes. */
export function differencesOf(entry: FileEntry, record: InstanceRecord): readonly FileDifference[] {
  const changed = changedFields(entry, record);
  const ofProbes = positionOfMcp(entry.complete.checks ?? []) < 0 ? [] : foundKeys;
  return (['version', 'interfaces', 'metadata'] as const)
    .filter((field) => changed.includes(field))
    .flatMap((field) => differencesBetween(field, record[field], withoutSecrets(entry.complete)[field]))
    .filter(({ field }) => !ofProbes.some((key) => field === `metadata.${key}`));
}

/** Compares two objects key by key, and any other values as a whole. */
export function differencesBetween(field: string, from: unknown, to: unknown): readonly FileDifference[] {
  if (!isObject(from) || !isObject(to)) return sortedJson([from]) === sortedJson([to]) ? [] : [{ field, from, to }];
  const [before, after] = [new Map(Object.entries(from)), new Map(Object.entries(to))];
  const keys = [...new Set([...before.keys(), ...after.keys()])];
  return keys.flatMap((key) => differencesBetween(`${field}.${key}`, before.get(key), after.get(key)));
}

/** An unchanged entry keeps the metadata that its MCP check or the token of a node has added. Without that metadata, the registry would see a change. */
export function bodyToSend(entry: FileEntry, record: InstanceRecord | undefined): FileEntry['body'] {
  const keepsFindings =
    record && addedKeys.some((key) => key in record.metadata) && changedFields(entry, record).length === 0;
  return keepsFindings
    ? { ...entry.body, metadata: withStoredUrls(record.metadata, entry.complete.metadata) }
    : entry.body;
}

/** Returns whether an address or a URL in the metadata has a secret, or a check can have headers or a body. No read returns these parts. */
export function hasHiddenParts({ complete }: FileEntry): boolean {
  return (
    Object.values(complete.interfaces).some(hasSecret) ||
    hasUrlSecrets(complete.metadata) ||
    (complete.checks ?? []).some(canHaveHiddenParts)
  );
}

export function canHaveHiddenParts({ type }: Pick<Check, 'type'>): boolean {
  return type === 'http' || type === 'mcp';
}

function isSameCheck({ headers: _headers, body: _body, ...check }: Check, record: CheckRecord | undefined): boolean {
  if (!record) return false;
  const { status, output, since, interval, timeout } = record;
  // A ttl check takes its times from the lease, which the field `ttl` already compares.
  const times = isProbed(check) ? {} : { interval, timeout };
  const target = isSameTarget(check.target, record.target) ? record.target : check.target;
  return sortedJson({ ...check, ...times, target, status, output, since }) === sortedJson(record);
}

/** If the registration came from another machine, the member has replaced a loopback host by that machine's address. */
function isSameTarget(given: string, listed: string): boolean {
  const [from, to] = [endpointOf(given), endpointOf(listed)];
  if (!from || !to || !isLoopback(from.host) || isLoopback(to.host)) return given === listed;
  const withoutHost = (target: string) => target.replace(/^(https?:\/\/)?[^/]*/, '$1');
  return from.port === to.port && withoutHost(given) === withoutHost(listed);
}
