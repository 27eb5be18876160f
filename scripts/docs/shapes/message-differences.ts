import protobuf from 'protobufjs';
import { z } from 'zod';
import { codecOf } from '../../../src/shared/grpc-messages/plain-messages.ts';
import { canBeUnset, type FieldPair } from './message-pairs.ts';
import { entryOf, isWholeNumber, type Value } from './schema-walk.ts';

/** Returns a sentence for each way in which a message and its schema disagree. */
export function findDifferences(pairs: readonly FieldPair[]): string[] {
  const differences = pairs.flatMap((pair) => compare(pair).map((text) => `${pair.path} ${text}`));
  return [...new Set(differences)].sort();
}

function compare({ inMessage: field, inSchema }: FieldPair): string[] {
  if (!field) return ['is not in the message'];
  if (!inSchema) return ['is not in the schema'];
  const type = field.resolvedType?.name ?? field.type;
  const isList = inSchema.schema instanceof z.ZodArray;
  if (isList !== field.repeated) return ['is a list on only one side'];
  const value = isList || field.map ? entryOf(inSchema.schema) : inSchema;
  if (!value || !fits(value, field)) return [`has the wrong type ${type}`];
  const canBeMissing = inSchema.isOptional || inSchema.isNullable;
  // An empty text or list can stand for a missing one, but 0 and false are values.
  const needsPresence = canBeMissing && ['number', 'boolean'].includes(inSchema.schema.type) && !canBeUnset(field);
  return [...(needsPresence ? ['needs the label optional'] : []), ...findLostOptions(value, field)];
}

function fits({ schema }: Value, { type, resolvedType }: protobuf.Field): boolean {
  const name = resolvedType?.name ?? type;
  if (schema instanceof z.ZodNumber) {
    return ['double', 'Duration'].includes(name) || (isWholeNumber(schema) && /^u?int(32|64)$/.test(name));
  }
  if (schema instanceof z.ZodBoolean) return name === 'bool';
  if (schema instanceof z.ZodLiteral) return name === (typeof schema.value === 'boolean' ? 'bool' : 'string');
  if (schema.meta()?.format === 'date-time') return name === 'Timestamp';
  if (['string', 'enum'].includes(schema.type)) return name === 'string' || resolvedType instanceof protobuf.Enum;
  const isOwnMessage = resolvedType?.fullName.startsWith('.manifest.') && resolvedType instanceof protobuf.Type;
  if (schema instanceof z.ZodObject && isOwnMessage) return true;
  return name === 'Struct' && !(schema instanceof z.ZodArray);
}

/** Sends each allowed string of the schema through the enumeration of the message. */
function findLostOptions({ schema }: Value, { name, parent, repeated, resolvedType }: protobuf.Field): string[] {
  if (!(schema instanceof z.ZodEnum && resolvedType instanceof protobuf.Enum)) return [];
  const { serialize, deserialize } = codecOf<Record<string, unknown>>(parent as protobuf.Type);
  const arrives = (option: unknown) =>
    String(deserialize(serialize({ [name]: repeated ? [option] : option }))[name]) === option;
  return schema.options.filter((option) => !arrives(option)).map((option) => `cannot carry the value ${option}`);
}
