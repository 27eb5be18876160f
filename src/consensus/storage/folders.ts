/** The folders of a data directory. Every command loads this file, so it must not import the rest of the storage. */

export const logFolder = 'log';
export const snapshotFolder = 'snapshots';
export const databaseFolder = 'history';
export const dataFolders: readonly string[] = [logFolder, snapshotFolder, databaseFolder];
