import { randomBytes } from 'node:crypto';
import { once } from 'node:events';
import { statSync } from 'node:fs';
import { open, rename, rm, truncate, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { decodeMembership } from '../../consensus/raft/membership.ts';
import { DurableStorage } from '../../consensus/storage/durable-storage.ts';
import { DamagedDirectoryError } from '../../consensus/storage/failures.ts';
import { type DataFile, DiskFiles, type Files } from '../../consensus/storage/files.ts';
import { type GuardedFile, openGuarded, type ReadGuard } from '../../consensus/storage/guarded-file.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { ReadOnlyFiles } from '../../consensus/storage/read-only-files.ts';
import {
  type Description,
  listSnapshots,
  readSnapshotFile,
  StagedSnapshot,
  snapshotPath,
} from '../../consensus/storage/snapshot-file.ts';
import { StorageDamagedError } from '../../consensus/storage/storage.ts';
import { type LogDamage, openStoredData, type StoredData } from '../../consensus/storage/stored-data.ts';
import { processScheduler, type Scheduler } from '../../shared/base/runtime/scheduler.ts';
import { syncDirectory } from '../../shared/base/runtime/sync-directory.ts';
import { inOneGo } from '../../shared/base/slices.ts';
import { firstIndexAfterBackup, indexOfRevision } from '../../shared/replicated/consul/indexes.ts';
import { latestLevel } from '../../shared/replicated/feature-levels.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import { revisionAtFounding } from '../../state/registry/founding-numbers.ts';
import { UnsupportedLevelError } from '../../state/registry/levels.ts';
import {
  CaptureDecoder,
  type CaptureHeader,
  headerOf,
  type RegistryCapture,
  type SnapshotHeader,
  withHeader,
} from '../../state/registry/snapshot.ts';
import { readSnapshot } from '../log/snapshot-keeper.ts';
import { identityOf } from '../membership/founding.ts';
import { type BackupOrigin, encodeBackup } from './backup.ts';
import { forRestoreIn } from './restore-file.ts';
import type { Verdict } from './trial-load.ts';

/** Says what is wrong with a backup or a data directory, and what to do. */
export class BackupError extends Error {
  override readonly name = 'BackupError';
}

/** The directory into which a backup is to be restored has data of a member. */
export class UsedDirectoryError extends BackupError {
  /** The member that owns the data; `null` if the data is too damaged to tell. */
  readonly owner: string | null;

  constructor(finding: string, owner: string | null) {
    super(`${finding} Move it away, or choose an empty directory with --data-dir.`);
    this.owner = owner;
  }
}

export interface Backup extends Description {
  readonly header: SnapshotHeader;
  readonly origin?: BackupOrigin;
}

/** An open backup. */
export interface BackupFile extends Pick<DataFile, 'read'> {
  readonly path: string;
}

export async function withFile<T>(
  path: string,
  use: (file: BackupFile & Pick<GuardedFile, 'readAll'>) => Promise<T>,
  guard?: ReadGuard,
): Promise<T> {
  const handle = await openGuarded(path, guard).catch((error: Error) => {
    throw new BackupError(`The backup cannot be opened: ${error.message}`);
  });
  try {
    return await use({ path, read: handle.read, readAll: handle.readAll });
  } finally {
    await handle.close();
  }
}

/** Reads and verifies a whole backup. @throws BackupError */
export function readBackup(path: string): Promise<Backup> {
  return withFile(path, readBackupFile);
}

/** Whether the file begins with the header of a backup. That also holds for a truncated backup, or one from another release. */
export function beginsLikeBackup(path: string, guard?: ReadGuard): Promise<boolean> {
  return withFile(path, async ({ read }) => Buffer.from(await read(0, 32)).includes('{"format":', 1), guard);
}

/**
 * Accepts a backup of any feature level, so that a job keeps saving backups when its cluster is upgraded before it.
 * @param take gets each chunk
 * @throws BackupError
 */
export async function readBackupFile(
  file: BackupFile,
  take?: (chunk: Buffer) => Promise<void> | void,
): Promise<Backup> {
  const headers: SnapshotHeader[] = [];
  try {
    const description = await readSnapshotFile(file, file.path, async (chunk) => {
      if (headers.length === 0) headers.push(headerOf(chunk, Number.POSITIVE_INFINITY));
      await take?.(chunk);
    });
    const [header] = headers;
    if (!header) throw new StorageDamagedError(`${file.path} has no content`);
    return { ...description, header };
  } catch (error) {
    if (!(error instanceof StorageDamagedError)) throw error;
    throw new BackupError(
      `This is not a complete backup: ${error.message}. The file is cut short, was changed, or is something else. Unpack it if it is compressed, copy it again from where it was saved, or use another backup.`,
    );
  }
}

/** Decodes a whole backup. */
export async function captureOf(file: BackupFile): Promise<RegistryCapture> {
  const decoder = new CaptureDecoder();
  await readBackupFile(file, (chunk) => decoder.push(chunk));
  return decoder.finish();
}

interface Saving {
  /** Gives a verdict on the written file in place of this process, if it can. */
  readonly load?: (file: string) => Promise<Verdict | null>;
  readonly beforeNaming?: (backup: Backup) => Promise<void>;
}

/** The file gets its name when it has been read back as a restore would read it. @throws the reason of `signal` as soon as it aborts */
export async function saveBackup(
  file: string,
  parts: AsyncIterable<Uint8Array>,
  signal: AbortSignal = new AbortController().signal,
  { load, beforeNaming }: Saving = {},
): Promise<Backup> {
  const draft = `${file}.${randomBytes(6).toString('hex')}`;
  const handle = await open(draft, 'wx', 0o600);
  const write = async () => {
    await writeFile(handle, parts);
    await handle.sync();
    // Some shares cannot rename an open file.
    await handle.close();
    const describe = (problem: string) => `${file} was not saved, because it could not be restored. ${problem}`;
    const verdict = await load?.(draft);
    if (verdict?.problem) throw new BackupError(describe(verdict.problem));
    const backup = await withFile(draft, (written) =>
      verdict ? readBackupFile(written) : verifyContents(written, describe, processScheduler),
    );
    await beforeNaming?.(backup);
    await rename(draft, file);
    await syncDirectory(dirname(file));
    return backup;
  };
  const ended = new AbortController();
  // `parts` can wait forever for a member that is suspended.
  const aborted = async (): Promise<never> => {
    if (!signal.aborted) await once(signal, 'abort', { signal: ended.signal });
    throw signal.reason;
  };
  try {
    return await Promise.race([write(), aborted()]);
  } catch (error) {
    // Node.js names no file in the errors of these calls, such as those of a full disk.
    const { syscall = '', message } = error as NodeJS.ErrnoException;
    throw ['write', 'fsync', 'close'].includes(syscall) ? new BackupError(`cannot write ${file}: ${message}`) : error;
  } finally {
    ended.abort();
    await Promise.allSettled([handle.close()]);
    await discard(draft);
  }
}

/** Deletes an incomplete file, or else empties it, so that repeated failures cannot fill the disk. Never rejects. */
async function discard(draft: string): Promise<void> {
  await Promise.allSettled([rm(draft, { force: true }).catch(() => truncate(draft))]);
}

/** The old cluster cannot have used this many revisions or lease ids after its backup. */
const numbersAfterBackup = 2 ** 40;

/**
 * Revisions and lease ids of a new cluster begin at its founding time. They must exceed those of the old cluster, even if a
 * clock is or was wrong.
 */
function revisionAfter({ revision, nextLeaseId }: CaptureHeader, wallMs: number): number {
  const next = revisionAtFounding(wallMs);
  const last = Math.max(revision, nextLeaseId);
  // The time is still added, so that two restores of the same backup get different numbers.
  return next > last ? next : last + numbersAfterBackup + (next % numbersAfterBackup);
}

/** Returns the fields of a backup's header that a restore replaces, so that the backup begins a new cluster. */
export function numbersOfRestore(header: CaptureHeader, wallMs: number): Partial<CaptureHeader> {
  const revision = revisionAfter(header, wallMs);
  const numbers = { term: 0, revision, foundingRevision: revision, nextLeaseId: revision + 1 };
  if (header.firstIndex === undefined) return numbers;
  const lastIndex = Math.max(indexOfRevision(header.revision, header), header.keyIndex ?? 0);
  const firstIndex = firstIndexAfterBackup(lastIndex, wallMs - header.wallMs);
  return { ...numbers, firstIndex, keyIndex: firstIndex };
}

/**
 * Puts a backup into an empty data directory. The member that starts with it gives it to the other members of a new cluster.
 * @throws BackupError, or what is wrong with the directory
 */
export function restoreBackup(path: string, directory: string, wallMs: number): Promise<Backup> {
  return withFile(path, async (file) => {
    await requireUnused(directory);
    return restoreInto(new DiskFiles(directory), file, wallMs);
  });
}

/**
 * Checks the directory without writing, because a refused restore by root must leave no files with which the member could
 * not start.
 * @throws BackupError if a member has used the directory
 */
export async function requireUnused(directory: string, guard?: ReadGuard): Promise<void> {
  await (await openUnused(new ReadOnlyFiles(directory, guard))).close();
}

/** @throws BackupError if a member has used the directory */
async function openUnused(files: Files): Promise<DurableStorage> {
  const storage = new DurableStorage(files);
  const opened = await storage.open().catch((error: unknown) => {
    throw error instanceof DamagedDirectoryError ? new UsedDirectoryError(error.finding, null) : error;
  });
  if (!opened) return storage;
  await storage.close();
  const { nodeId } = opened.identity;
  throw new UsedDirectoryError(`${files.place} has the data of ${nodeId}.`, nodeId);
}

/**
 * Reads each record of a backup once, because a member trusts the texts of its own snapshot. Of a backup from a
 * later release, it can verify only the checksums.
 * @param describe returns the message of the error for a problem
 * @param scheduler lets a running member serve between the slices of the work
 */
async function verifyContents(
  file: BackupFile,
  describe: (problem: string) => string,
  scheduler?: Scheduler,
): Promise<Backup> {
  const decoder = new CaptureDecoder();
  let isKnownLevel = true;
  const verify = async (read: () => unknown): Promise<void> => {
    try {
      if (isKnownLevel) await read();
    } catch (error) {
      if (!(error instanceof UnsupportedLevelError)) throw new BackupError(describe((error as Error).message));
      isKnownLevel = false;
    }
  };
  const backup = await readBackupFile(file, (chunk) =>
    verify(() => (scheduler ? scheduler.inSlices(decoder.checking(chunk)) : inOneGo(decoder.checking(chunk)))),
  );
  await verify(() => decoder.checkComplete());
  return backup;
}

/** @throws BackupError unless this release can restore the backup */
export async function verifyForRestore(file: BackupFile): Promise<Backup> {
  const backup = await readBackupFile(file);
  if (backup.header.format > latestLevel) {
    throw new BackupError(
      `The backup has feature level ${backup.header.format}, and this release supports levels up to ${latestLevel}. Restore it with the release that the cluster ran, or with a later one.`,
    );
  }
  return verifyContents(file, (problem) => `${file.path} cannot be restored. ${problem} Use another backup.`);
}

export async function restoreInto(files: Files, file: BackupFile, wallMs: number): Promise<Backup> {
  const backup = await verifyForRestore(file);
  const numbers = numbersOfRestore(backup.header, wallMs);
  const storage = await openUnused(files);
  try {
    for (const earlier of await listSnapshots(files)) await files.remove(snapshotPath(earlier));
    const staged = await StagedSnapshot.create(files, (work) => work(), { ...backup.meta, term: 0 }, 1);
    await readBackupFile(file, (chunk) => staged.append(staged.chunkCount === 0 ? withHeader(chunk, numbers) : chunk));
    (await staged.finish(backup.meta.index)).release();
    return backup;
  } finally {
    await storage.close();
  }
}

/**
 * A backup of all that a stopped member has in its data directory.
 * @param acceptDamage is told what a damaged log has lost, and the backup then has the intact part. Without it, damage is an error
 * @throws BackupError, or what is wrong with the directory
 */
export async function backUpDirectory(
  directory: string,
  guard?: ReadGuard,
  acceptDamage?: (description: string) => void,
): Promise<AsyncIterable<Uint8Array>> {
  const files = new ReadOnlyFiles(directory, guard);
  if (!statSync(join(directory, memberPath), { throwIfNoEntry: false })) {
    // A directory into which a backup was restored has a snapshot, but no member file yet.
    const [snapshot] = await listSnapshots(files);
    throw new BackupError(
      snapshot
        ? `${directory} has no file ${memberPath}, but it has a snapshot. To use it, name this file instead: ${join(directory, snapshotPath(snapshot))}`
        : `There is no data of a cluster in ${directory}: it has no file ${memberPath}.`,
    );
  }
  const noData = () => new BackupError(`There is no data of a cluster in ${directory}.`);
  let opened: StoredData | null = null;
  try {
    opened = await openStoredData(files);
    if (!opened) throw noData();
    if (opened.damage && !acceptDamage) throw unusable(opened.damage.finding);
    const state = await readSnapshot(opened, processScheduler);
    let { membership } = opened;
    // All entries are applied. The last entries may have been acknowledged, even if this member does not know that they are
    // committed.
    for (const { index, kind, data } of opened.entries) {
      if (index <= state.appliedIndex) continue;
      if (kind === 'membership') {
        membership = decodeMembership(data);
        state.skip(index);
      } else state.apply(index, data);
    }
    // A member that has taken part in no cluster has nothing to begin a new one with.
    if (state.appliedIndex === 0) throw noData();
    if (opened.damage) acceptDamage?.(describeLoss(opened.damage, state.appliedIndex, state.position.wallMs));
    const { clusterId, nodeId } = opened.identity;
    const clusterIdentity = identityOf(clusterId, opened.founders);
    const origin = { ...forRestoreIn(directory, guard), clusterId, clusterIdentity, savedBy: nodeId };
    return await encodeBackup(state, processScheduler, membership, origin);
  } catch (error) {
    throw error instanceof DamagedDirectoryError ? unusable(error.finding) : error;
  } finally {
    await opened?.close();
  }
}

function unusable(finding: string): BackupError {
  return new BackupError(
    `${finding} Keep the directory. Use a backup, the directory of another member, or a file from a folder "snapshots": ` +
      'see "Restore a backup" in docs/recovery.md.',
  );
}

/** @param index the last intact entry, which has the time `wallMs` */
function describeLoss({ finding, reachedIndex }: LogDamage, index: number, wallMs: number): string {
  const known = reachedIndex > index ? ` The log had reached entry ${reachedIndex} or a later one.` : '';
  return (
    `${finding} The intact part ends with entry ${index} at ${formatTimestamp(wallMs)}, and any later writes are lost.${known} ` +
    'A backup or the directory of another member may have them.'
  );
}
