import type { KeyRights } from '../../shared/model/keys/key-rights.ts';

/** Returns the prefixes of the keys that a caller may write. The empty prefix covers all keys. */
function writablePrefixes({ admin, write_keys = [] }: KeyRights): readonly string[] {
  return admin ? [''] : write_keys;
}

export function mayCreateIn(rights: KeyRights, folder: string): boolean {
  return writablePrefixes(rights).some((each) => each.startsWith(folder) || folder.startsWith(each));
}

export function readablePrefixes(rights: KeyRights): readonly string[] {
  return [...new Set([...writablePrefixes(rights), ...(rights.read_keys ?? [])])];
}
