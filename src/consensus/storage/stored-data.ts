/** Reads the data directory of a stopped member, for a backup or a new cluster. */

import type { Entry, Founder, Membership } from '../raft/types.ts';
import { DurableStorage, seedOf } from './durable-storage.ts';
import { DamagedDirectoryError, openFailure } from './failures.ts';
import type { Files } from './files.ts';
import { type SalvagedLog, salvageLog } from './log-salvage.ts';
import { decodeMember, memberPath } from './member-file.ts';
import { listSnapshots, SnapshotFile } from './snapshot-file.ts';
import type { Storage, StorageIdentity } from './storage.ts';

export interface LogDamage extends Omit<SalvagedLog, 'entries'> {
  /** A sentence that says what is damaged, and where. */
  readonly finding: string;
}

export interface StoredData extends Pick<Storage, 'openSnapshot' | 'close'> {
  readonly identity: StorageIdentity;
  readonly founders: readonly Founder[];
  /** The members at the time of the snapshot. */
  readonly membership: Membership;
  /** The log without a gap. It can begin before the snapshot. */
  readonly entries: readonly Entry[];
  readonly damage?: LogDamage;
}

/**
 * Opens all data, or the intact part if the log is damaged.
 * @param files must ignore all writes
 * @returns `null` if no member has used the directory
 * @throws DamagedDirectoryError if the damage concerns more than the log
 */
export async function openStoredData(files: Files): Promise<StoredData | null> {
  const storage = new DurableStorage(files);
  try {
    const opened = await storage.open();
    if (!opened) return await storage.close().then(() => null);
    const { identity, founders, restored } = opened;
    const reading = { openSnapshot: () => storage.openSnapshot(), close: () => storage.close() };
    return { identity, founders, membership: restored.snapshot.membership, entries: restored.entries, ...reading };
  } catch (error) {
    if (!(error instanceof DamagedDirectoryError)) throw error;
    const salvaged = await salvage(files, error.finding).catch((cause: unknown) => {
      throw openFailure(cause, files.place);
    });
    if (!salvaged) throw error;
    return salvaged;
  }
}

/** Returns `null` if nothing can be saved. */
async function salvage(files: Files, finding: string): Promise<StoredData | null> {
  const bytes = await files.read(memberPath);
  const member = bytes && decodeMember(bytes);
  if (!member || member.condemned !== null) return null;
  const [position] = await listSnapshots(files);
  const { entries, ...damage } = await salvageLog(files, seedOf(member.identity), position ?? { index: 0, term: 0 });
  if (!position && entries.length === 0) return null;
  const snapshot = position && (await SnapshotFile.open(files, position));
  // A restored backup has the term 0, and lists the members of the old cluster.
  const membership = snapshot?.stored.meta.term ? snapshot.stored.meta.membership : member.membership;
  return {
    identity: member.identity,
    founders: member.founders,
    membership,
    entries,
    damage: { ...damage, finding },
    openSnapshot: () => snapshot?.reader() ?? null,
    close: async () => snapshot?.release(),
  };
}
