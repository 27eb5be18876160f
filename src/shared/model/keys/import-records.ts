/**
 * `import consul` keeps a record of each key that it has copied, so that a repetition can tell whether the key has been
 * changed or deleted in Manifest. A record is a key below this prefix. It has the rights of the copied key.
 */
export const importRecordPrefix = '.chora-manifest/imported/';

/** Returns the key whose rights apply to a key. */
export function keyForRights(key: string): string {
  return key.startsWith(importRecordPrefix) ? key.slice(importRecordPrefix.length) : key;
}

/** Omits the records from the result of a read that has not named their prefix, so that lists equal those of Consul. */
export function withoutImportRecords<Entry extends { readonly key: string }>(
  entries: readonly Entry[],
  askedKeys: readonly string[],
): readonly Entry[] {
  return omitsImportRecords(askedKeys) ? entries.filter(({ key }) => !isRecord(key)) : entries;
}

/** Works like `withoutImportRecords` for entries that are sorted by key, and reads none of the entries behind the records. */
export function sortedWithoutImportRecords<Entry extends { readonly key: string }>(
  entries: readonly Entry[],
  askedKey: string,
): readonly Entry[] {
  if (!omitsImportRecords([askedKey])) return entries;
  const start = entries.findIndex(({ key }) => key >= importRecordPrefix);
  const end = entries.findIndex(({ key }) => key >= importRecordPrefix && !isRecord(key));
  return start === end ? entries : entries.toSpliced(start, (end === -1 ? entries.length : end) - start);
}

export function omitsImportRecords(askedKeys: readonly string[]): boolean {
  return askedKeys.some((key) => importRecordPrefix.startsWith(key)) && !askedKeys.some(isRecord);
}

const isRecord = (key: string): boolean => key.startsWith(importRecordPrefix);
