import protobuf from 'protobufjs';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import { messageOf } from '../../shared/grpc-messages/protocol.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';

const instanceCodec = messageOf<InstanceRecord>('manifest.v1.Instance');

/** Estimated memory of an encoded byte, together with the decoded record and its JSON. */
export const memoryPerByte = 8;

/** Estimated memory of a result without its instances. */
const memoryPerResult = 512;

interface Decoded {
  readonly bytes: Buffer;
  /** The bytes of each record, as views of `bytes`. */
  readonly parts: readonly Uint8Array[];
  readonly records: readonly InstanceRecord[];
}

/**
 * Keeps the last result of each lookup, so that the gateway decodes only the instances that have changed since. This is no cache
 * of responses: each lookup still asks a member, and a record is used again only if the member sent the same bytes.
 */
export class DecodedServices {
  readonly #last: RecentMap<string, Decoded>;

  constructor(maxBytes: number) {
    this.#last = new RecentMap(
      maxBytes,
      (key, { bytes }) => memoryPerResult + key.length + memoryPerByte * bytes.length,
    );
  }

  /** @param key of the lookup @param encoded a `GetServiceResponse` that has only instances */
  *decoding(key: string, encoded: Uint8Array): Sliced<readonly InstanceRecord[]> {
    const before = this.#last.get(key);
    if (before?.bytes.equals(encoded)) return before.records;
    // A view would keep the whole response in memory, with the results of other lookups.
    const bytes = Buffer.allocUnsafeSlow(encoded.length);
    bytes.set(encoded);
    const parts: Uint8Array[] = [];
    const records: InstanceRecord[] = [];
    for (const reader = protobuf.Reader.create(bytes); reader.pos < reader.len;) {
      reader.uint32();
      const part = reader.bytes();
      // A heartbeat changes one record, and leaves the order as it is.
      const oldPart = before?.parts[parts.length];
      const known = oldPart && Buffer.compare(oldPart, part) === 0 ? before?.records[parts.length] : undefined;
      parts.push(part);
      records.push(known ?? instanceCodec.deserialize(part));
      if (slice.isOver(known ? 1 : longStep)) yield;
    }
    this.#last.set(key, { bytes, parts, records });
    return records;
  }
}
