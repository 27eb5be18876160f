/** This file has the work of the operations on keys: it checks the caller's rights, and reserves memory for the response. */

import { RegistryError } from '../model/errors.ts';
import { mayReadKey, mayWriteKey } from '../model/keys/key-rights.ts';
import type {
  FoundKeys,
  KeyEntry,
  KeyOperation,
  KeyService,
  KeysQuery,
  TransactionResult,
} from '../model/keys/keys.ts';
import type { ServedOptions } from '../model/service.ts';
import type { Identity } from './access/identity.ts';
import type { Permissions, Services } from './operation-context.ts';

/** A longer response is sent in parts of about this size, so that it neither blocks the event loop nor fills the heap. */
export const bytesPerPart = 256 * 1024;

/** The estimated size of an entry in a response, without its key and value. */
const bytesPerEntry = 128;

/** No entry has the empty key, so this query finds nothing, and has the index of the whole store. */
const nothing: KeysQuery = { key: '', isPrefix: false };

const isWriteVerb: Readonly<Record<KeyOperation['verb'], boolean>> = {
  set: true,
  cas: true,
  delete: true,
  'delete-cas': true,
  'delete-tree': true,
  get: false,
  'get-tree': false,
  'check-index': false,
  'check-not-exists': false,
};

export const keyVerbs = Object.keys(isWriteVerb) as readonly KeyOperation['verb'][];

export function isKeyWrite({ verb }: KeyOperation): boolean {
  return isWriteVerb[verb];
}

export interface VisibleKeys extends FoundKeys {
  /** Whether the rights of the caller have limited the result. */
  readonly isFiltered: boolean;
}

export async function readKeys(
  services: Services,
  query: KeysQuery,
  options: ServedOptions,
  { identity }: Permissions,
): Promise<VisibleKeys> {
  // A query outside of the caller's prefixes is not run. Its index and `isFiltered` would reveal which keys exist.
  const isInReach = canFindAny(identity, query);
  const found = await keysOf(services).read(isInReach ? query : nothing, options);
  const entries = mayReadKey(identity, query.key)
    ? found.entries
    : found.entries.filter(({ key }) => mayReadKey(identity, key));
  await options.reserve?.(memoryOfResponse(entries));
  return { ...found, entries, isFiltered: !isInReach || entries.length < found.entries.length };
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
    const [action, isAllowed] = isKeyWrite(step) ? (['write', mayWriteKey] as const) : (['read', mayReadKey] as const);
    if (isAllowed(caller.identity, step.key)) continue;
    const target = step.verb.endsWith('-tree') ? 'all keys that start with' : 'the key';
    throw caller.refusalTo(`${action} ${target} ${JSON.stringify(step.key.slice(0, 100))}`);
  }
  // Consul reports a missing key as a failed step, and not as a malformed request.
  const failures = steps.flatMap(({ verb, key }, position) =>
    key === '' && !verb.endsWith('-tree') ? [{ position, what: 'Must provide key' }] : [],
  );
  if (failures.length > 0) return { isApplied: false, failures };
  if (steps.length === 0) return { isApplied: true, entries: [] };
  const result = await keysOf(services).transact(steps, options);
  if (result.isApplied) await options.reserve?.(memoryOfResponse(result.entries));
  return result;
}

/** A value is in memory three times: in the request, in the command, and in the encoded log entry. */
export function memoryOfSteps(steps: readonly KeyOperation[]): number {
  const bytesOf = (step: KeyOperation) => bytesPerEntry + step.key.length + ('value' in step ? step.value.length : 0);
  return 3 * steps.reduce((sum, step) => sum + bytesOf(step), 0);
}

/** A response keeps a reference to each entry, and the text of one part, which ends with a whole value. */
function memoryOfResponse(entries: readonly KeyEntry[]): number {
  const bytes = entries.reduce((sum, { key, value }) => sum + bytesPerEntry + key.length + 2 * value.length, 0);
  return 8 * entries.length + Math.min(bytes, 4 * bytesPerPart);
}

function keysOf({ compat }: Services): KeyService {
  if (compat?.keys) return compat.keys;
  throw new RegistryError('not_found', 'This process has no keys. Send the request to a member.');
}
