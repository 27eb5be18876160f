import { fileURLToPath } from 'node:url';
import protobuf from 'protobufjs';

/** Absolute path of a file in `proto/internal/`, both from `src/` and from `dist/`. */
function protoPath(fileName: string): string {
  return fileURLToPath(new URL(`../../../proto/internal/${fileName}`, import.meta.url));
}

/**
 * Encodes and decodes one protobuf message type as a plain object. 64-bit integers come back as `number`: indexes,
 * terms, revisions and milliseconds all stay far below 2^53. The schemas have no maps and no enums.
 */
export interface MessageCodec<T extends object> {
  encode(message: T): Uint8Array;
  /** @throws Error when the bytes are not a valid message of this type. */
  decode(bytes: Uint8Array): T;
}

/**
 * The most tags, lengths and 32-bit numbers that one message may have. A field takes about two. Members send batches of
 * 64 KiB, or one longer message with at most 10,000 fields.
 */
const maxNumbers = 100_000;

/**
 * A protobuf reader that returns 64-bit integers as numbers. It also limits the number of fields, because two bytes of
 * input can decode to an object of several hundred bytes.
 */
class PlainReader extends protobuf.BufferReader {
  readonly #isStrict: boolean;
  #numbersLeft: number;

  constructor(bytes: Uint8Array, isStrict: boolean) {
    super(Buffer.isBuffer(bytes) ? bytes : Buffer.from(bytes.buffer, bytes.byteOffset, bytes.byteLength));
    this.#isStrict = isStrict;
    // The strict mode reads log entries. They must always be applied, so their number of fields is not limited.
    this.#numbersLeft = isStrict ? bytes.length + 1 : maxNumbers;
  }

  override uint32(): number {
    if (this.#numbersLeft-- === 0) throw new Error('The message has too many fields.');
    return super.uint32();
  }

  override uint64(): protobuf.Long {
    let value = 0;
    for (let factor = 1; factor <= 2 ** 63 && this.pos < this.len; factor *= 128) {
      const byte = this.buf[this.pos++] as number;
      value += (byte & 127) * factor;
      // `| 0` makes the value a small integer. Otherwise V8 would allocate it as a heap number.
      if (byte < 128) return (value < 2 ** 31 ? value | 0 : value) as unknown as protobuf.Long;
    }
    throw new RangeError('The message has an unterminated varint.');
  }

  /** protobufjs calls this for fields that the schema does not have, and for nothing else. */
  override skipType(...field: Parameters<protobuf.Reader['skipType']>): protobuf.Reader {
    if (this.#isStrict) throw new Error('The message has a field that this version does not know.');
    return super.skipType(...field);
  }
}

const defaults: Readonly<Record<string, string>> = { string: '""', bool: 'false', bytes: 'noBytes' };

/**
 * Makes protobufjs decode directly into plain objects with all default values. Converting its own message objects
 * afterwards would take longer than decoding them.
 */
function decodePlainly(namespace: protobuf.NamespaceBase): void {
  for (const nested of namespace.nestedArray) if (nested instanceof protobuf.Namespace) decodePlainly(nested);
  if (!(namespace instanceof protobuf.Type)) return;
  const fields = namespace.fieldsArray
    .filter(({ partOf }) => !partOf)
    .map(
      ({ name, type, repeated, resolvedType }) =>
        `${name}:${repeated ? '[]' : resolvedType ? null : (defaults[type] ?? 0)}`,
    );
  const create = new Function('noBytes', `return function () { return {${fields}}; }`)(Buffer.alloc(0));
  Object.defineProperty(namespace, 'ctor', { value: create });
}

const roots = new Map<string, protobuf.Root>();

/**
 * Loads the message type `fullName` (such as `manifest.log.v1.Command`) from a file in `proto/internal/`. Call this
 * when a module loads, so that a missing or broken schema stops the process at startup. Field names are in camelCase,
 * as in the proto3 JSON mapping.
 */
export function loadCodec<T extends object>(
  fileName: string,
  fullName: string,
  unknownFields: 'skip' | 'reject' = 'skip',
): MessageCodec<T> {
  let root = roots.get(fileName);
  if (!root) {
    root = new protobuf.Root().loadSync(protoPath(fileName));
    decodePlainly(root.resolveAll());
    roots.set(fileName, root);
  }
  const type = root.lookupType(fullName);
  return {
    encode: (message) => type.encode(message as Record<string, unknown>).finish(),
    decode: (bytes) => type.decode(new PlainReader(bytes, unknownFields === 'reject')) as T,
  };
}
