/** A transaction of keys as the log carries it, its result, and the rules that it must keep. */

import { RegistryError } from '../errors.ts';
import {
  type FailureCause,
  type KeyEntry,
  type KeyOperation,
  maxKeyBytes,
  maxOperationsOfOlderReleases,
  maxOperationsPerTransaction,
  maxValueBytes,
} from './keys.ts';
import { maxSessionIdCharacters } from './sessions.ts';

/** A number of keys and their estimated memory. */
export interface KeyAmount {
  readonly keys: number;
  readonly bytes: number;
}

export interface TransactKeysCommand {
  readonly type: 'transact-keys';
  readonly operations: readonly KeyOperation[];
  /** The command carries the quota, so that members with different options reach the same result. */
  readonly quota: KeyAmount;
}

/** What a step that is not a read reports about its key. The key and the value are known from the step itself. */
export interface StepReport extends Omit<KeyEntry, 'key' | 'value'> {
  readonly position: number;
}

export interface StepFailure {
  readonly position: number;
  readonly cause: FailureCause;
}

export type KeysResult = { readonly type: 'keys' } & (
  | {
      readonly outcome: 'applied';
      readonly reports: readonly StepReport[];
      /** The entries that each step has read, by position. A remembered result lacks them, because values are large. */
      readonly found?: readonly (readonly KeyEntry[])[];
    }
  | { readonly outcome: 'failed'; readonly failures: readonly StepFailure[] }
  | { readonly outcome: 'full'; readonly unit: keyof KeyAmount }
);

/** What each verb does. A new verb fails to compile until it has a row. */
const effects: Readonly<Record<KeyOperation['verb'], 'read' | 'check' | 'store' | 'delete'>> = {
  get: 'read',
  'get-or-empty': 'read',
  'get-tree': 'read',
  'check-index': 'check',
  'check-not-exists': 'check',
  'check-session': 'check',
  lock: 'store',
  unlock: 'store',
  set: 'store',
  cas: 'store',
  delete: 'delete',
  'delete-cas': 'delete',
  'delete-tree': 'delete',
};

export const isVerb = (text: string): text is KeyOperation['verb'] => Object.hasOwn(effects, text);
export const isRead = ({ verb }: KeyOperation): boolean => effects[verb] === 'read';
export const isDeletion = ({ verb }: KeyOperation): boolean => effects[verb] === 'delete';
export const isWrite = (step: KeyOperation): boolean => effects[step.verb] === 'store' || isDeletion(step);
export const isOnTree = ({ verb }: KeyOperation): boolean => verb === 'get-tree' || verb === 'delete-tree';

/** Returns whether the steps store values only by acquiring locks. */
export function storesOnlyLocks(operations: readonly KeyOperation[]): boolean {
  const storing = operations.filter(({ verb }) => effects[verb] === 'store');
  return storing.length > 0 && storing.every(({ verb }) => verb === 'lock');
}

/** Returns whether the first release that had keys can apply the transaction. */
export function fitsOlderReleases(operations: readonly KeyOperation[]): boolean {
  return operations.length <= maxOperationsOfOlderReleases && !operations.some(({ verb }) => verb === 'get-or-empty');
}

export function areFlags(text: string): boolean {
  return /^(0|[1-9]\d{0,19})$/.test(text) && BigInt(text) < 2n ** 64n;
}

export function valueBytesOf(operations: readonly KeyOperation[]): number {
  return operations.reduce((sum, step) => sum + ('value' in step ? step.value.length : 0), 0);
}

/** @throws RegistryError if the transaction must not enter the log */
export function checkOperations(operations: readonly KeyOperation[]): void {
  if (operations.length > maxOperationsPerTransaction) {
    throw new RegistryError(
      'payload_too_large',
      `The transaction has ${operations.length} operations, and the limit is ${maxOperationsPerTransaction}. Split it.`,
    );
  }
  const bytes = valueBytesOf(operations);
  if (bytes > maxValueBytes) {
    throw new RegistryError(
      'payload_too_large',
      `The values of this write have ${bytes} bytes, and the limit is ${maxValueBytes}. Split them over several writes.`,
    );
  }
  for (const step of operations) {
    const problem = problemOf(step);
    if (problem) throw new RegistryError('validation_error', problem);
  }
}

function problemOf(step: KeyOperation): string | null {
  if (step.key === '' && !isOnTree(step)) return `The operation "${step.verb}" has an empty key. Name a key.`;
  if (Buffer.byteLength(step.key) > maxKeyBytes) return `A key has more than ${maxKeyBytes} bytes. Shorten it.`;
  // UTF-8 cannot store half of a surrogate pair, so the log would hold another key than the one whose rights were checked.
  if (/\p{Surrogate}/u.test(step.key)) return 'A key is not valid Unicode. Send keys in UTF-8.';
  if ('flags' in step && !areFlags(step.flags)) return 'The flags must be a whole number from 0 to 2^64 - 1.';
  if ('session' in step && step.session.length > maxSessionIdCharacters)
    return 'The id of a session is too long. Send the ID that the creation of the session returned.';
  if ('index' in step && !(Number.isSafeInteger(step.index) && step.index >= 0))
    return 'An index must be a whole number of 0 or more. Send the ModifyIndex of the key.';
  return null;
}
