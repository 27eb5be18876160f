import { processBudget } from '../../shared/base/runtime/memory-budget.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { copySetFields, isPlainRecord, optionalShownFields } from '../../shared/replicated/stored/fields.ts';
import { EncodingCache, Slabs } from './cached-bytes.ts';
import type { ElementJson } from './encoding.ts';
import { RegistrationMemory } from './registration-memory.ts';

/**
 * Longer JSON is cached in a Buffer, outside the heap. No quota counts the cache, and long strings would add 50 % to
 * the heap that the state uses.
 */
const maxCharactersInHeap = 1_000;

const slabs = new Slabs();

/** Caches the JSON of each registration without its closing brace, so that further fields can be appended. */
const beginnings = new RegistrationMemory<string | Buffer>((registration) => {
  const json = JSON.stringify(registration).slice(0, -1);
  return json.length > maxCharactersInHeap ? slabs.copy(Buffer.from(json)) : json;
});

/** Returns the same text as `JSON.stringify(record)`. The fields that the registry sets need no escaping. */
function recordJson(record: InstanceRecord): string {
  const { status, last_heartbeat, registered_at, revision, lease_id } = record;
  const optional = isPlainRecord(record) ? '' : optionalJson(record);
  return `${beginnings.of(record)},"status":"${status}","last_heartbeat":"${last_heartbeat}","registered_at":"${registered_at}","revision":${revision},"lease_id":${lease_id}${optional}}`;
}

function optionalJson(record: InstanceRecord): string {
  const json = JSON.stringify(copySetFields(record, optionalShownFields)).slice(1, -1);
  return json && `,${json}`;
}

/**
 * The function returns a record's JSON with a leading comma. The bytes are cached, because clients request the same lists
 * repeatedly while most records stay the same.
 */
function cachingElements(maxBytes: number): (record: InstanceRecord) => Buffer {
  const elements = new EncodingCache<InstanceRecord>(maxBytes);
  return (record) => elements.get(record) ?? elements.keep(record, Buffer.from(`,${recordJson(record)}`));
}

const shortTexts = new WeakMap<InstanceRecord, string>();

/**
 * Returns a record's JSON, and caches it if it is short. The cache is small, because a member keeps record objects only
 * for the instances that were read recently.
 */
function textOf(record: InstanceRecord): string {
  const known = shortTexts.get(record);
  if (known !== undefined) return known;
  const text = recordJson(record);
  if (text.length <= maxCharactersInHeap) shortTexts.set(record, text);
  return text;
}

/** Whole records, as `JSON.stringify` writes them. */
export const recordsJson: ElementJson<InstanceRecord> = {
  one: textOf,
  next: cachingElements(processBudget.recordEncodings),
};

/** Works like `recordsJson` for a list of several pages. */
export const pagedRecordsJson: ElementJson<InstanceRecord> = {
  one: textOf,
  next: cachingElements(processBudget.pagedEncodings),
};
