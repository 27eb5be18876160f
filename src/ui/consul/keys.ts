/**
 * This file reads and writes keys. Single keys go through transactions, which have the name in the body: in a URL,
 * browsers, proxies and members would normalize a name with `//`, `.` or `..` into the name of another key.
 */

import type { KeyEntry } from '../../shared/replicated/keys/keys.ts';
import { askConsul, freshness } from './ask-consul.ts';
import { listablePrefix, namesInFolder } from './key-names.ts';
import { fromBase64, toBase64 } from './values.ts';

export type StoredKey = Pick<KeyEntry, 'key' | 'value' | 'flags' | 'modifyIndex' | 'session'>;

export type ListedKey = Pick<StoredKey, 'key' | 'modifyIndex'> & { readonly session: string | undefined };

/** Returns the full names of the keys and folders directly in a folder. The name of a folder ends with `/`. */
export async function listFolder(folder: string): Promise<readonly string[]> {
  const separator = listablePrefix(folder) === folder ? '&separator=/' : '';
  return namesInFolder(await readBelow(folder, `keys${separator}`), folder);
}

/** Returns all keys in a folder and in its subfolders. */
export async function readTree(folder: string): Promise<readonly ListedKey[]> {
  const entries = await readBelow<{ Key: string; ModifyIndex: number; Session?: string }>(folder, 'recurse');
  return entries
    .filter(({ Key }) => Key.startsWith(folder))
    .map(({ Key: key, ModifyIndex: modifyIndex, Session: session }) => ({ key, modifyIndex, session }));
}

/** The result can have further keys if a URL cannot hold the whole name of the folder. */
async function readBelow<Entry>(folder: string, parameters: string): Promise<readonly Entry[]> {
  const path = listablePrefix(folder).split('/').map(encodeURIComponent).join('/');
  return JSON.parse((await askConsul('GET', `kv/${path}?${parameters}&${freshness()}`)) || '[]');
}

/** @returns `null` if the key does not exist */
export async function readKey(key: string): Promise<StoredKey | null> {
  const text = await askConsul('PUT', `txn?${freshness()}`, JSON.stringify([{ KV: { Verb: 'get', Key: key } }]));
  const entry = JSON.parse(text).Results?.[0].KV;
  if (!entry) return null;
  // The flags come from the text, because `JSON.parse` rounds them. No name can match here, because its quotes are escaped.
  const [, flags = ''] = /"Flags":\s*(\d+)/.exec(text) ?? [];
  const { Value, ModifyIndex: modifyIndex, Session: session } = entry;
  return { key, value: fromBase64(Value ?? ''), flags, modifyIndex, session };
}

/**
 * Writes a value, and keeps the flags of the key.
 * @param seen the version that the user has seen, or `null` if the key must not exist
 * @returns `false` if the key has another version, in which case nothing was written
 */
export function writeKey(key: string, value: Uint8Array, seen: StoredKey | null): Promise<boolean> {
  const fields = `"Value":"${toBase64(value)}","Flags":${seen?.flags ?? 0},"Index":${seen?.modifyIndex ?? 0}`;
  return isApplied(`{"Verb":"cas","Key":${JSON.stringify(key)},${fields}}`);
}

/** @returns `false` if the key has another version than `seen`, in which case it was not deleted */
export function deleteKey(seen: StoredKey): Promise<boolean> {
  return isApplied(JSON.stringify({ Verb: 'delete-cas', Key: seen.key, Index: seen.modifyIndex }));
}

export async function deleteTree(folder: string): Promise<void> {
  await isApplied(JSON.stringify({ Verb: 'delete-tree', Key: folder }));
}

async function isApplied(step: string): Promise<boolean> {
  return JSON.parse(await askConsul('PUT', 'txn', `[{"KV":${step}}]`)).Errors === null;
}
