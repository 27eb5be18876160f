/** This file has the work of the operations on keys, which is mostly to check the caller's rights. */

import {
  importRecordPrefix,
  omitsImportRecords,
  sortedWithoutImportRecords,
  withoutImportRecords,
} from '../../../shared/model/keys/import-records.ts';
import { mayReadKey, mayWriteKey } from '../../../shared/model/keys/key-rights.ts';
import type { FoundKeys, KeyService, TransactionResult } from '../../../shared/model/keys/key-service.ts';
import type { ServedOptions } from '../../../shared/model/service.ts';
import { folderDeletion } from '../../../shared/replicated/access/audit.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { KeyOperation, KeysQuery } from '../../../shared/replicated/keys/keys.ts';
import { isOnTree, isWrite } from '../../../shared/replicated/keys/transactions.ts';
import type { Identity } from '../access/identity.ts';
import { noticeSharedKeys } from '../access/shared-keys.ts';
import { asRegistryError } from '../error-table.ts';
import type { Permissions, Services } from '../operation-context.ts';
import { authorizeLocks } from './session-calls.ts';

/** The estimated memory of a step, without its key and value. */
const bytesPerStep = 128;

/** No entry has the empty key, so this query finds nothing, and has the index of the whole store. */
const nothing: KeysQuery = { key: '', isPrefix: false };

export interface VisibleKeys extends FoundKeys {
  /** Whether the rights of the caller have limited the result. */
  readonly isFiltered: boolean;
}

export async function readKeys(
  services: Services,
  query: KeysQuery,
  options: ServedOptions,
  caller: Permissions,
): Promise<VisibleKeys> {
  const { identity } = caller;
  // A list is only filtered, as in Consul, because Spring reads prefixes that it may not have been granted.
  if (!query.isPrefix && !mayReadKey(identity, query.key))
    throw caller.refusalTo(`read the key ${JSON.stringify(query.key.slice(0, 100))}`);
  // A query outside of the caller's prefixes is not run. Its index and `isFiltered` would reveal which keys exist.
  const isInReach = canFindAny(identity, query);
  const found = await requireKeys(services).read(isInReach ? withVisibleFolders(query, identity) : nothing, options);
  const listed = sortedWithoutImportRecords(found.entries, query.key);
  const entries = mayReadKey(identity, query.key) ? listed : listed.filter(({ key }) => mayReadKey(identity, key));
  return { ...found, entries, isFiltered: !isInReach || entries.length < listed.length };
}

/** The first key of a folder stands for the folder only if the caller sees that key. */
function withVisibleFolders(query: KeysQuery, identity: Identity): KeysQuery {
  if (!query.folders) return query;
  if (!mayReadKey(identity, query.key)) return { ...query, folders: undefined };
  const omittedPrefix = omitsImportRecords([query.key]) ? importRecordPrefix : undefined;
  return { ...query, folders: { ...query.folders, omittedPrefix } };
}

function canFindAny(identity: Identity, { key, isPrefix }: KeysQuery): boolean {
  if (mayReadKey(identity, key)) return true;
  const { read_keys = [], write_keys = [] } = identity;
  return isPrefix && [...read_keys, ...write_keys].some((prefix) => prefix.startsWith(key));
}

/** @throws RegistryError `forbidden` or `unauthorized` unless the caller has the right for every step */
export async function transact(
  services: Services,
  steps: readonly KeyOperation[],
  options: ServedOptions,
  caller: Permissions,
): Promise<TransactionResult> {
  for (const step of steps) {
    const [action, isAllowed] = isWrite(step) ? (['write', mayWriteKey] as const) : (['read', mayReadKey] as const);
    if (isAllowed(caller.identity, step.key)) continue;
    const target = isOnTree(step) ? 'all keys that start with' : 'the key';
    throw caller.refusalTo(`${action} ${target} ${JSON.stringify(step.key.slice(0, 100))}`);
  }
  // Consul reports a missing key as a failed step, and not as a malformed request.
  const failures = steps.flatMap((step, position) =>
    step.key === '' && !isOnTree(step) ? [{ position, cause: 'missing' as const, what: 'Must provide key' }] : [],
  );
  if (failures.length > 0) return { isApplied: false, failures };
  if (steps.length === 0) return { isApplied: true, entries: [] };
  if (steps.some(isWrite)) noticeSharedKeys(services, caller.identity);
  const run = async () => {
    await authorizeLocks(services, steps, options, caller);
    const result = await requireKeys(services).transact(steps, options);
    const asked = steps.map(({ key }) => key);
    return result.isApplied ? { ...result, entries: withoutImportRecords(result.entries, asked) } : result;
  };
  const folders = steps.filter(({ verb }) => verb === 'delete-tree').map(({ key }) => key || '(all keys)');
  return folders.length === 0 ? run() : deletingFolders(folders, caller, run);
}

/** Runs a transaction, and adds its folders to the audit if it has deleted them, or may have deleted them. */
async function deletingFolders(
  folders: readonly string[],
  caller: Permissions,
  run: () => Promise<TransactionResult>,
): Promise<TransactionResult> {
  const audit = caller.auditing(folderDeletion);
  try {
    const result = await run();
    if (result.isApplied) for (const folder of folders) audit(folder);
    return result;
  } catch (error) {
    const { code } = asRegistryError(error);
    if (code === 'outcome_unknown') for (const folder of folders) audit(folder, code);
    throw error;
  }
}

/** A value is in memory three times: in the request, in the command, and in the encoded log entry. */
export function memoryOfSteps(steps: readonly KeyOperation[]): number {
  const bytesOf = (step: KeyOperation) => bytesPerStep + step.key.length + ('value' in step ? step.value.length : 0);
  return 3 * steps.reduce((sum, step) => sum + bytesOf(step), 0);
}

function requireKeys({ compat }: Services): KeyService {
  if (compat) return compat.keys;
  throw new RegistryError('not_found', 'A gateway has no keys. Send the request to a member.');
}
