import { madeOnce } from '../base/made-once.ts';
import type { InstanceRecord } from '../model/records.ts';
import type { ElementJson } from './encoding.ts';
import { RegistrationMemory } from './registration-memory.ts';

/** No quota counts this copy. In the heap, long ones would add half to the memory of the state. */
const mostCharactersInHeap = 1_000;

/** JSON of the registration, but for the brace that ends it. */
const beginnings = new RegistrationMemory<string | Buffer>((registration) => {
  const json = JSON.stringify(registration).slice(0, -1);
  return json.length > mostCharactersInHeap ? Buffer.from(json) : json;
});

/** The same text as `JSON.stringify` makes. What the registry itself says of an instance has no character to escape. */
function recordJson(record: InstanceRecord): string {
  const { status, last_heartbeat, registered_at, revision, lease_id, draining, weight, permanent, checks } = record;
  const maintenance = `${draining ? ',"draining":true' : ''}${weight === undefined ? '' : `,"weight":${weight}`}`;
  const health = `${permanent ? ',"permanent":true' : ''}${checks ? `,"checks":${JSON.stringify(checks)}` : ''}`;
  return `${beginnings.of(record)},"status":"${status}","last_heartbeat":"${last_heartbeat}","registered_at":"${registered_at}","revision":${revision},"lease_id":${lease_id}${maintenance}${health}}`;
}

/**
 * With a comma before it. Made once for each record: lists are asked for again and again while most of what is in them stays the
 * same.
 */
const elementBytes = madeOnce(new WeakMap<InstanceRecord, Buffer>(), (record: InstanceRecord) =>
  Buffer.from(`,${recordJson(record)}`),
);

const shortTexts = new WeakMap<InstanceRecord, string>();

/** A short text is made once, too. A member keeps only the records that were read last. */
function textOf(record: InstanceRecord): string {
  const known = shortTexts.get(record);
  if (known !== undefined) return known;
  const text = recordJson(record);
  if (text.length <= mostCharactersInHeap) shortTexts.set(record, text);
  return text;
}

/** Whole records, as `JSON.stringify` writes them. */
export const recordsJson: ElementJson<InstanceRecord> = { one: textOf, next: elementBytes };
