import protobuf from 'protobufjs';
import { schema } from './schema.ts';

/**
 * Returns a function that counts the entries of all top-level lists of an encoded message, without decoding it. The
 * schema says which fields are lists, so a new field of the message cannot change the count.
 *
 * Protobuf allows any other field to occur several times too, and the decoder reads each occurrence. So each occurrence
 * after the first counts as an entry.
 * @returns a function that throws an `Error` if the bytes are not a protobuf message
 */
export function listEntryCounter(fullName: string): (message: Uint8Array) => number {
  const { fieldsById } = schema.lookupType(fullName);
  return (message) => {
    const reader = protobuf.Reader.create(message);
    const seen: number[] = [];
    let entries = 0;
    while (reader.pos < reader.len) {
      const tag = reader.uint32();
      reader.skipType(tag & 7);
      const field = fieldsById[tag >>> 3];
      if (!field) continue;
      if (field.repeated || seen.includes(field.id)) entries++;
      else seen.push(field.id);
    }
    return entries;
  };
}
