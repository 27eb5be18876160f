/** Converts keys to and from the forms in which the log and the snapshots store them. */

import { inOwnMemory } from '../../../shared/base/own-memory.ts';
import type { KeyEntry, KeyOperation } from '../../../shared/replicated/keys/keys.ts';
import { areFlags, isVerb, type KeysResult } from '../../../shared/replicated/keys/transactions.ts';
import type { KeyDeletion } from './deletions.ts';
import type { LockDelay } from './lock-delays.ts';

/** A `KeyOperation` of `proto/internal/command.proto`. Decoding gives absent fields their default values. */
export interface WireOperation {
  readonly verb: string;
  readonly key: string;
  readonly value?: Uint8Array;
  readonly flags?: string;
  readonly index?: number;
  readonly session?: string;
}

export function operationFromWire(wire: WireOperation): KeyOperation {
  const { verb, key, value = new Uint8Array(), flags = '', index = 0, session = '' } = wire;
  if (!isVerb(verb)) throw new Error('One of its operations on keys is unknown to this version.');
  if (verb === 'set') return { verb, key, value, flags };
  if (verb === 'lock' || verb === 'unlock') return { verb, key, value, flags, session };
  if (verb === 'check-session') return { verb, key, session };
  if (verb === 'cas') return { verb, key, value, flags, index };
  return verb === 'delete-cas' || verb === 'check-index' ? { verb, key, index } : { verb, key };
}

/** Returns the JSON value of an entry's line in a snapshot, which has the value in base64. */
export function storedEntryOf({ key, value, flags, createIndex, modifyIndex, lockIndex, session }: KeyEntry): object {
  const text = Buffer.from(value.buffer, value.byteOffset, value.length).toString('base64');
  return { key, value: text, flags, createIndex, modifyIndex, lockIndex: lockIndex || undefined, session };
}

export function parseKeyEntry(line: string): KeyEntry {
  const { key, value, flags, createIndex, modifyIndex, lockIndex = 0, session } = parseFields(line);
  const hasTexts = typeof key === 'string' && typeof value === 'string' && typeof flags === 'string';
  if (!hasTexts || !areFlags(flags) || !isIndex(createIndex) || !isIndex(modifyIndex)) throw damaged();
  if ((lockIndex !== 0 && !isIndex(lockIndex)) || (session !== undefined && typeof session !== 'string'))
    throw damaged();
  const bytes = inOwnMemory(Buffer.from(value, 'base64'));
  return { key, value: bytes, flags, createIndex, modifyIndex, lockIndex, ...(session && { session }) };
}

export function parseLockDelay(line: string): LockDelay {
  const { key, untilMs, isRestored } = parseFields(line);
  if (typeof key !== 'string' || !isIndex(untilMs)) throw damaged();
  return { key, untilMs, ...(isRestored === true && { isRestored }) };
}

export function parseKeyDeletion(line: string): KeyDeletion {
  const { key, isPrefix, index } = parseFields(line);
  if (typeof key !== 'string' || typeof isPrefix !== 'boolean' || !isIndex(index)) throw damaged();
  return { key, isPrefix, index };
}

/** Returns the result as the state remembers it for a repeated command: without the entries that it has read. */
export function withoutFound(result: KeysResult): KeysResult {
  return result.outcome === 'applied' ? { type: 'keys', outcome: 'applied', reports: result.reports } : result;
}

/** Returns the steps for which a result stores something. The list is absent only in a damaged snapshot. */
export function stepsOf(result: KeysResult): readonly object[] {
  if (result.outcome === 'full') return [];
  return result.outcome === 'applied' ? result.reports : result.failures;
}

function parseFields(line: string): Record<string, unknown> {
  try {
    return { ...JSON.parse(line) };
  } catch {
    // The parser's own message is dropped, because it quotes the line, and values can be secrets.
    throw damaged();
  }
}

const isIndex = (value: unknown): value is number => Number.isSafeInteger(value) && Number(value) > 0;

const damaged = (): Error => new Error('The snapshot is damaged: the line of a key is not valid.');
