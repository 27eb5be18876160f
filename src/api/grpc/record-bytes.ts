import protobuf from 'protobufjs';
import type { Eventually } from '../../base/eventually.ts';
import { borrowBuffer } from '../../base/runtime/response-buffers.ts';
import { processScheduler } from '../../base/runtime/scheduler.ts';
import { longStep, pace, type Sliced } from '../../base/slices.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { messageOf } from '../../wire/protocol.ts';
import type { ListServicesResponse } from '../../wire/query-messages.ts';
import { concatenating } from '../encoding.ts';
import type { Call } from '../pipeline.ts';
import { RegistrationMemory } from '../registration-memory.ts';

const instance = messageOf<object>('manifest.v1.Instance');
const page = messageOf<object>('manifest.v1.ListServicesResponse');

/** The number of `instances` in `GetServiceResponse` and `ListServicesResponse`, and its wire type. */
const instancesTag = (1 << 3) | 2;

const registrations = new RegistrationMemory<Uint8Array>((registration, lease) =>
  instance.serialize({ ...registration, ...lease }),
);

/** Each record as an element of `instances`: with its tag and length. */
const elements = new WeakMap<InstanceRecord, Uint8Array>();

/** The bytes of `manifest.v1.Instance`. Concatenated messages are one message. */
export function recordBytes(record: InstanceRecord): Uint8Array {
  const { status, last_heartbeat, revision, draining, weight, permanent, checks } = record;
  return Buffer.concat([
    registrations.of(record),
    instance.serialize({ status, last_heartbeat, revision, draining, weight, permanent, checks }),
  ]);
}

type PageFacts = Partial<Omit<ListServicesResponse, 'instances'>>;

/** `GetServiceResponse` or `ListServicesResponse`, encoded in slices. Each record is encoded only once. */
export function encodedPage(facts: PageFacts, records: readonly InstanceRecord[], call: Call): Eventually<Buffer> {
  return processScheduler.inSlices(encodingPage(facts, records), call);
}

function* encodingPage(facts: PageFacts, records: readonly InstanceRecord[]): Sliced<Buffer> {
  const pieces: Uint8Array[] = [page.serialize(facts)];
  for (const record of records) {
    const known = elements.get(record);
    const element = known ?? protobuf.Writer.create().uint32(instancesTag).bytes(recordBytes(record)).finish();
    if (!known) elements.set(record, element);
    pieces.push(element);
    if (pace.isOver(known ? 1 : longStep)) yield;
  }
  return yield* concatenating(pieces, borrowBuffer);
}
