/** This file decides which of Consul's keys a caller may read and write (docs/access.md). */
import type { Rights } from '../../replicated/access/tokens.ts';
import { keyForRights } from './import-records.ts';

export type KeyRights = Pick<Rights, 'admin' | 'read_keys' | 'write_keys'>;

/** The right to write a key includes the right to read it. */
export function mayReadKey(rights: KeyRights, key: string): boolean {
  return mayWriteKey(rights, key) || covers(rights.read_keys, key);
}

/** Given a prefix instead of a key, this returns whether the caller may write every key that starts with it. */
export function mayWriteKey(rights: KeyRights, key: string): boolean {
  return rights.admin || covers(rights.write_keys, key);
}

function covers(prefixes: readonly string[] | undefined, key: string): boolean {
  return prefixes?.some((prefix) => keyForRights(key).startsWith(prefix)) ?? false;
}
