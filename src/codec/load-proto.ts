import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

/** Absolute path of a file in `proto/internal/`, both from `src/` and from `dist/`. */
function protoPath(fileName: string): string {
  return fileURLToPath(new URL(`../../proto/internal/${fileName}`, import.meta.url));
}

/**
 * Encodes and decodes one protobuf message type as a plain object. 64-bit integers come back as `number`: indexes,
 * terms, revisions and milliseconds all stay far below 2^53.
 */
export interface MessageCodec<T extends object> {
  encode(message: T): Uint8Array;
  /** @throws Error when the bytes are not a valid message of this type. */
  decode(bytes: Uint8Array): T;
}

/** About two for each field. Members send batches of 64 KiB, or one longer message with at most 10,000 fields. */
const mostNumbers = 100_000;

/** Fails on fields that the schema does not have. protobufjs calls `skipType` for these and for nothing else. */
class StrictReader extends protobuf.BufferReader {
  override skipType(): never {
    throw new Error('It has a field that this version does not know.');
  }
}

/** Counts tags, lengths and 32-bit numbers. Two bytes can become an object of several hundred. */
class LimitedReader extends protobuf.BufferReader {
  #numbersLeft = mostNumbers;

  override uint32(): number {
    if (this.#numbersLeft-- === 0) throw new Error('It has too many fields.');
    return super.uint32();
  }
}

const roots = new Map<string, protobuf.Root>();

/**
 * Loads `fullName` (such as `manifest.log.v1.Command`) from a file in `proto/internal/`. Read once, when the importing module
 * loads: a missing or broken schema stops the process before it does anything.
 * Field names are kept as camelCase, the proto3 JSON mapping.
 */
export function loadCodec<T extends object>(
  fileName: string,
  fullName: string,
  unknownFields: 'skip' | 'reject' = 'skip',
): MessageCodec<T> {
  let root = roots.get(fileName);
  if (!root) {
    root = new protobuf.Root().loadSync(protoPath(fileName));
    roots.set(fileName, root);
  }
  const type = root.lookupType(fullName);
  const readerOf = (bytes: Uint8Array) => {
    // Each number takes at least one byte.
    if (unknownFields === 'skip' && bytes.length <= mostNumbers) return bytes;
    const Reader = unknownFields === 'skip' ? LimitedReader : StrictReader;
    return new Reader(Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
  };
  return {
    encode: (message) => type.encode(message as Record<string, unknown>).finish(),
    decode: (bytes) =>
      type.toObject(type.decode(readerOf(bytes)), {
        longs: Number,
        enums: String,
        defaults: true,
        arrays: true,
        objects: true,
        oneofs: true,
      }) as T,
  };
}
