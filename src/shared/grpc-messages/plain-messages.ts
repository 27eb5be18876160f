import protobuf from 'protobufjs';
import { memoize } from '../base/memoize.ts';
import { type FieldName, fields as instanceFields } from '../replicated/stored/fields.ts';
import { nullWhenEmpty, omittedWhenEmpty } from './empty-fields.ts';

/**
 * Encodes and decodes messages as plain objects in the registry's own form: a Timestamp is a string (RFC 3339), a Duration a
 * number of seconds, a Struct a JSON object, `INSTANCE_STATUS_UP` is `up`, and a field that is not set is absent, or
 * `null` where REST has `null`.
 */
export interface PlainCodec<T> {
  serialize(message: T): Buffer;
  /** Appends the fields of the message to a larger message that is being written. */
  write(message: T, writer: protobuf.Writer): protobuf.Writer;
  /** @throws Error if the bytes are not a message of this type */
  deserialize(bytes: Uint8Array): T;
}

export function codecOf<T>(type: protobuf.Type): PlainCodec<T> {
  const { toMessage, toPlain } = converterOf(type);
  return {
    serialize: (message) => type.encode(toMessage(message) as Record<string, unknown>).finish() as Buffer,
    write: (message, writer) => type.encode(toMessage(message) as Record<string, unknown>, writer),
    deserialize: (bytes) => toPlain(type.decode(bytes)) as T,
  };
}

interface Converter {
  /**
   * Converts a plain value to one that protobufjs can encode. Properties that are null, undefined or not in the schema
   * are skipped.
   */
  toMessage(plain: unknown): unknown;
  toPlain(message: unknown): unknown;
}

type Properties = Readonly<Record<string, unknown>>;

const unchanged: Converter = { toMessage: (value) => value, toPlain: (value) => value };

/**
 * Converts 64-bit integers to plain numbers. This is safe, because revisions, lease ids and log indexes stay below
 * 2^53.
 */
const long: Converter = { toMessage: unchanged.toMessage, toPlain: numberOf };

const wellKnown = new Map<string, Converter>([
  ['.google.protobuf.Timestamp', { toMessage: toTimestamp, toPlain: fromTimestamp }],
  ['.google.protobuf.Duration', { toMessage: toDuration, toPlain: fromDuration }],
  ['.google.protobuf.Struct', { toMessage: toStruct, toPlain: fromStruct }],
  ['.google.protobuf.Value', { toMessage: toValue, toPlain: fromValue }],
]);

const converterOf = memoize(new Map<protobuf.Type | protobuf.Enum, Converter>(), (type): Converter => {
  if (type instanceof protobuf.Enum) return enumConverter(type);
  return wellKnown.get(type.fullName) ?? typeConverter(type);
});

/**
 * Converts enum values to short names, such as `MEMBER_ROLE_PRE_CANDIDATE` to `pre-candidate`. A value that only a
 * later release knows becomes its number as a string.
 */
function enumConverter({ name, values }: protobuf.Enum): Converter {
  const prefixLength = name.replaceAll(/(?!^)[A-Z]/g, '_$&').length + 1;
  // The kinds of problems are spelled like the states of a verdict.
  const separator = name === 'ProblemKind' ? '_' : '-';
  const plainNames = new Map<unknown, string>();
  const numbers = new Map<unknown, number>();
  for (const [key, number] of Object.entries(values)) {
    if (number === 0) continue;
    const plain = key.slice(prefixLength).toLowerCase().replaceAll('_', separator);
    plainNames.set(number, plain);
    numbers.set(plain, number);
  }
  return {
    // An unknown name is sent as -1, which the receiver rejects with a list of the valid values.
    toMessage: (plain) => numbers.get(plain) ?? -1,
    toPlain: (number) => (number === 0 ? undefined : (plainNames.get(number) ?? String(number))),
  };
}

function typeConverter(type: protobuf.Type): Converter {
  const fields = type.fieldsArray.map(fieldConverter);
  const converted = fields.filter(({ toMessage }) => toMessage !== unchanged.toMessage);
  return {
    toMessage(plain) {
      if (converted.length === 0) return plain;
      const message: Record<string, unknown> = { ...(plain as Properties) };
      for (const { name, toMessage } of converted) {
        const value = message[name];
        if (value !== undefined && value !== null) message[name] = toMessage(value);
      }
      return message;
    },
    toPlain(message) {
      const plain: Record<string, unknown> = {};
      for (const { name, toPlain, absent } of fields) {
        const value = Object.hasOwn(message as Properties, name) ? toPlain((message as Properties)[name]) : absent;
        if (value !== undefined) plain[name] = value;
      }
      return plain;
    },
  };
}

interface FieldConverter extends Converter {
  readonly name: string;
  /** The plain value to use if a message does not have the field. */
  readonly absent: unknown;
}

function fieldConverter(field: protobuf.Field): FieldConverter {
  const { name, type, resolvedType, repeated, map, hasPresence, typeDefault } = field.resolve();
  const { toMessage, toPlain } = resolvedType ? converterOf(resolvedType) : type === 'int64' ? long : unchanged;
  const path = `${field.parent?.name}.${name}`;
  if (repeated || map) {
    const convert = (one: Converter['toPlain']) =>
      repeated && (resolvedType || type === 'int64') ? (list: unknown) => (list as readonly unknown[]).map(one) : one;
    const all = { name, toMessage: convert(toMessage), toPlain: convert(toPlain) };
    if (!omittedWhenEmpty.has(path) && !isOptionalInRequest(field)) return { ...all, absent: repeated ? [] : {} };
    const unlessEmpty = (items: unknown) => (Object.keys(items as object).length > 0 ? all.toPlain(items) : undefined);
    return { ...all, toPlain: unlessEmpty, absent: undefined };
  }
  const absent = nullWhenEmpty.has(path) ? null : undefined;
  if (hasPresence || resolvedType) return { name, toMessage, toPlain, absent };
  if (absent === null || omittedWhenEmpty.has(path)) {
    return { name, toMessage, toPlain: (value) => toPlain(value) || absent, absent };
  }
  return { name, toMessage, toPlain, absent: type === 'bytes' ? new Uint8Array() : numberOf(typeDefault) };
}

function isOptionalInRequest({ name, parent }: protobuf.Field): boolean {
  const isOfInstance = ['RegisterRequest', 'UpdateRequest'].includes(parent?.name ?? '');
  return isOfInstance && instanceFields[name as FieldName]?.isOptional === true;
}

/** Converts a 64-bit integer, which protobufjs decodes as an object, to a plain number. */
function numberOf(value: unknown): unknown {
  return typeof value === 'object' && value !== null
    ? (value as protobuf.Long & { toNumber(): number }).toNumber()
    : value;
}

function toTimestamp(text: unknown): unknown {
  const ms = Date.parse(text as string);
  const seconds = Math.floor(ms / 1_000);
  return { seconds, nanos: (ms - seconds * 1_000) * 1e6 };
}

function fromTimestamp(message: unknown): unknown {
  const { seconds, nanos } = message as { readonly seconds: unknown; readonly nanos: number };
  return new Date((numberOf(seconds) as number) * 1_000 + Math.floor(nanos / 1e6)).toISOString();
}

function toDuration(duration: unknown): unknown {
  const seconds = Math.trunc(duration as number);
  return { seconds, nanos: Math.round(((duration as number) - seconds) * 1e9) };
}

function fromDuration(message: unknown): unknown {
  const { seconds, nanos } = message as { readonly seconds: unknown; readonly nanos: number };
  return (numberOf(seconds) as number) + nanos / 1e9;
}

function toStruct(object: unknown): unknown {
  // The object has no prototype, so that a key called __proto__ is an ordinary key.
  const fields: Record<string, unknown> = Object.create(null);
  for (const key of Object.keys(object as Properties)) {
    const value = (object as Properties)[key];
    if (value !== undefined) fields[key] = toValue(value);
  }
  return { fields };
}

/** Converts a decoded `Struct` to JSON. It changes the message in place, because nothing else uses the message. */
function fromStruct(message: unknown): unknown {
  const { fields } = message as { readonly fields: Record<string, unknown> };
  for (const key of Object.keys(fields)) fields[key] = fromValue(fields[key]);
  return fields;
}

function toValue(value: unknown): unknown {
  switch (typeof value) {
    case 'string':
      return { stringValue: value };
    case 'number':
      return { numberValue: value };
    case 'boolean':
      return { boolValue: value };
  }
  if (Array.isArray(value)) return { listValue: { values: value.map(toValue) } };
  return value === null || value === undefined ? { nullValue: 0 } : { structValue: toStruct(value) };
}

function fromValue(message: unknown): unknown {
  const [kind = ''] = Object.keys(message as Properties);
  const value = (message as Properties)[kind];
  switch (kind) {
    case 'stringValue':
    case 'numberValue':
    case 'boolValue':
      return value;
    case 'nullValue':
      return null;
    case 'listValue':
      return (value as { readonly values: readonly unknown[] }).values.map(fromValue);
    case 'structValue':
      return fromStruct(value);
    default:
      throw new Error('a google.protobuf.Value is empty; for null, set null_value');
  }
}
