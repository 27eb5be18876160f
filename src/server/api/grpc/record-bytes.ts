import protobuf from 'protobufjs';
import type { Eventually } from '../../../shared/base/eventually.ts';
import { processBudget } from '../../../shared/base/runtime/memory-budget.ts';
import { borrowBuffer } from '../../../shared/base/runtime/response-buffers.ts';
import { processScheduler } from '../../../shared/base/runtime/scheduler.ts';
import { longStep, type Sliced, slice } from '../../../shared/base/slices.ts';
import { messageOf } from '../../../shared/grpc-messages/protocol.ts';
import type { PageResponse } from '../../../shared/grpc-messages/query-messages.ts';
import type { InstancePage } from '../../../shared/model/service.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { copySetFields, isPlainRecord, optionalShownFields } from '../../../shared/replicated/stored/fields.ts';
import { EncodingCache, Slabs } from '../cached-bytes.ts';
import type { Call } from '../call.ts';
import { concatenating } from '../encoding.ts';
import { RegistrationMemory } from '../registration-memory.ts';

const instance = messageOf<object>('manifest.v1.Instance');
const page = messageOf<object>('manifest.v1.ListServicesResponse');

/** The protobuf tag (field number and wire type) of `instances` in `GetServiceResponse` and `ListServicesResponse`. */
const instancesTag = (1 << 3) | 2;

const slabs = new Slabs();

const registrations = new RegistrationMemory<Uint8Array>((registration, lease) =>
  slabs.copy(instance.serialize(Object.assign({}, registration, lease))),
);

/** Caches each record's encoding as an element of `instances`, including the tag and the length. */
const usualElements = new EncodingCache<InstanceRecord>(processBudget.recordEncodings);
const pagedElements = new EncodingCache<InstanceRecord>(processBudget.pagedEncodings);

/** The optional fields that `recordBytes` does not encode by name. */
const otherFields = optionalShownFields.filter(
  (name) => !['draining', 'weight', 'permanent', 'checks', 'maintenance'].includes(name),
);

/**
 * Encodes a record as `manifest.v1.Instance`. The cached registration and the changing fields are encoded separately,
 * which works because protobuf merges concatenated messages.
 */
export function recordBytes(record: InstanceRecord): Uint8Array {
  const { status, last_heartbeat, revision, draining, weight, permanent, checks } = record;
  const parts = [
    registrations.of(record),
    instance.serialize({ status, last_heartbeat, revision, draining, weight, permanent, checks }),
  ];
  if (record.maintenance) parts.push(instance.serialize({ maintenance: true }));
  const others = isPlainRecord(record) ? [] : otherFields.filter((name) => record[name] !== undefined);
  if (others.length > 0) parts.push(instance.serialize(copySetFields(record, others)));
  return Buffer.concat(parts);
}

type PageFacts = Partial<Omit<PageResponse<InstancePage>, 'instances'>>;

function areSameFacts(one: PageFacts, other: PageFacts): boolean {
  return (
    one.revision === other.revision &&
    one.leader === other.leader &&
    one.staleness === other.staleness &&
    one.copy_age === other.copy_age &&
    one.filtered === other.filtered &&
    one.visibility === other.visibility &&
    one.total === other.total &&
    one.next_cursor === other.next_cursor
  );
}

// A new field fails to compile here. Compare it in `areSameFacts`, and then list it.
null as unknown as keyof PageFacts satisfies
  | 'revision'
  | 'leader'
  | 'staleness'
  | 'copy_age'
  | 'filtered'
  | 'visibility'
  | 'total'
  | 'next_cursor';

let latest: { readonly facts: PageFacts; readonly bytes: Uint8Array } | undefined;

/** The lookups of one revision usually have the same facts, whichever services they ask for, so they share the encoding. */
function bytesOfFacts(facts: PageFacts): Uint8Array {
  if (!latest || !areSameFacts(latest.facts, facts)) latest = { facts, bytes: page.serialize(facts) };
  return latest.bytes;
}

/**
 * Encodes a `GetServiceResponse` or `ListServicesResponse` in slices. Each record is encoded only once. A field that both
 * messages have must have the same number in both.
 */
export function encodedPage(facts: PageFacts, records: readonly InstanceRecord[], call: Call): Eventually<Buffer> {
  return processScheduler.inSlices(encodingPage(facts, records), call);
}

function* encodingPage(facts: PageFacts, records: readonly InstanceRecord[]): Sliced<Buffer> {
  const pieces: Uint8Array[] = [bytesOfFacts(facts)];
  const elements = (facts.total ?? 0) > records.length ? pagedElements : usualElements;
  for (const record of records) {
    const known = elements.get(record);
    const element =
      known ?? elements.keep(record, protobuf.Writer.create().uint32(instancesTag).bytes(recordBytes(record)).finish());
    pieces.push(element);
    if (slice.isOver(known ? 1 : longStep)) yield;
  }
  return yield* concatenating(pieces, borrowBuffer);
}
