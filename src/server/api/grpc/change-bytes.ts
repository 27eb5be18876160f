import protobuf from 'protobufjs';
import { memoize } from '../../../shared/base/memoize.ts';
import { RecentWeakMap, weightOfBytes } from '../../../shared/base/recent-weak-map.ts';
import { messageOf } from '../../../shared/grpc-messages/protocol.ts';
import type { ChangeMessage, WatchResponse } from '../../../shared/grpc-messages/watch-messages.ts';
import { Slabs } from '../cached-bytes.ts';

const responses = messageOf<WatchResponse>('manifest.v1.WatchResponse');
const changes = messageOf<Omit<ChangeMessage, 'instance'>>('manifest.v1.Change');
const instances = messageOf<object>('manifest.v1.Instance');
const structs = messageOf<object>('google.protobuf.Struct');

/** `WatchResponse.change` and `Change.instance` both have the field number 2, and are messages. */
const secondFieldTag = (2 << 3) | 2;

/** The protobuf tag of `Instance.metadata`. */
const metadataTag = (5 << 3) | 2;

const slabs = new Slabs();

/** The metadata is most of the work, and the instances of a service usually share it. */
const metadataBytes = memoize(
  new RecentWeakMap<object, Buffer>(4_096, (_, { length }) => weightOfBytes(length)),
  (metadata: object) => slabs.copy(structs.serialize(metadata)),
);

/** Encodes a `WatchResponse`. A change is written in one pass, with the cached encoding of its metadata. */
export function watchResponseBytes(response: WatchResponse): Uint8Array {
  if (!response.change) return responses.serialize(response);
  const { type, instance, changed, left_filter } = response.change;
  const writer = responses.write({ revision: response.revision }, protobuf.Writer.create());
  changes.write({ type, changed, left_filter }, writer.uint32(secondFieldTag).fork());
  instances.write({ ...instance, metadata: undefined }, writer.uint32(secondFieldTag).fork());
  return writer.uint32(metadataTag).bytes(metadataBytes(instance.metadata)).ldelim().ldelim().finish();
}
