/** Turns the compact result of a transaction in the replicated state into what a client gets. */

import type { TransactionResult } from '../../shared/model/keys/key-service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { type KeyEntry, type KeyOperation, maxEntriesPerTransaction } from '../../shared/replicated/keys/keys.ts';
import {
  isRead,
  type KeyAmount,
  type KeysResult,
  type StepFailure,
} from '../../shared/replicated/keys/transactions.ts';

const noValue = new Uint8Array();

/** What `get-or-empty` returns for a key that does not exist. */
const absent = { value: noValue, flags: '0', createIndex: 0, modifyIndex: 0, lockIndex: 0 };

/** @throws RegistryError if the values that the transaction has read are no longer known */
export function toTransactionResult(
  operations: readonly KeyOperation[],
  result: Exclude<KeysResult, { outcome: 'full' }>,
): TransactionResult {
  if (result.outcome === 'failed') {
    const failures = result.failures.map(({ position, cause }) => ({
      position,
      cause,
      what: textOf(operations[position] as KeyOperation, cause),
    }));
    return { isApplied: false, failures };
  }
  if (!result.found && operations.some(isRead)) {
    throw new RegistryError(
      'outcome_unknown',
      'The transaction was applied, but the values that it read are no longer known. Read the keys again.',
    );
  }
  const entriesByStep = operations.map(({ verb, key }, position): readonly KeyEntry[] => {
    const report = result.reports.find((each) => each.position === position);
    const found = result.found?.[position] ?? [];
    if (!report) return verb === 'get-or-empty' && found.length === 0 ? [{ key, ...absent }] : found;
    const { position: _position, ...shown } = report;
    return [{ key, value: noValue, ...shown }];
  });
  return { isApplied: true, entries: ([] as KeyEntry[]).concat(...entriesByStep) };
}

/** The texts contain the phrases of Consul, such as "index is stale", because clients search for them. */
function textOf(step: KeyOperation, cause: StepFailure['cause']): string {
  const { verb, key } = step;
  if ((step.verb === 'lock' || step.verb === 'unlock') && step.session === '') return 'missing session';
  const session = JSON.stringify('session' in step ? step.session : '');
  const name = JSON.stringify(key);
  switch (cause) {
    case 'missing':
      return `key ${name} doesn't exist`;
    case 'exists':
      return `key ${name} exists`;
    case 'stale':
      if (verb === 'check-index') return `failed index check for key ${name}, index is stale`;
      return `failed to ${verb === 'cas' ? 'set' : 'delete'} key ${name}, index is stale`;
    case 'invalid-session':
      return `invalid session ${session}`;
    case 'locked':
      return `failed to lock key ${name}, lock is already held`;
    case 'lock-delay':
      return `failed to lock key ${name} due to lock delay`;
    case 'not-holder':
      if (verb === 'check-session') return `failed session check for key ${name}, session ${session} does not hold it`;
      return `failed to unlock key ${name}, lock isn't held, or is held by another session`;
    case 'too-many':
      return `the transaction reads more than ${maxEntriesPerTransaction} entries, so read ${name} in another request`;
  }
}

export function storeIsFull(unit: keyof KeyAmount, quota: KeyAmount): RegistryError {
  const problem =
    unit === 'keys'
      ? `it may have ${quota.keys} keys. Delete keys that are not needed, or raise max-keys on all members.`
      : `its keys may take ${quota.bytes} bytes, a quarter of max-state-bytes. Delete keys that are not needed, or give all members more memory (--max-old-space-size) and raise max-state-bytes if it is set.`;
  return new RegistryError('rate_limit_exceeded', `Nothing was written, because the key store is full: ${problem}`, {
    retryAfterSeconds: 10,
  });
}
