import { randomBytes } from 'node:crypto';
import { access, appendFile, copyFile, link, readdir, rm, symlink } from 'node:fs/promises';
import { join, resolve } from 'node:path';
import { Level } from 'level';
import type { Logger } from 'pino';
import { initialMembership } from '../../consensus/raft/membership.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import { DurableStorage } from '../../consensus/storage/durable-storage.ts';
import { openFailure } from '../../consensus/storage/failures.ts';
import { DiskFiles, refuseIfLocked } from '../../consensus/storage/files.ts';
import { logFolder, snapshotFolder } from '../../consensus/storage/folders.ts';
import { makeDirectory } from '../../consensus/storage/make-directory.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { StagedSnapshot } from '../../consensus/storage/snapshot-file.ts';
import { StorageDamagedError } from '../../consensus/storage/storage.ts';
import { encodeCapture } from '../registry/snapshot.ts';
import { type OldData, readOldData } from './format-5-reader.ts';
import { finalState } from './format-5-state.ts';

/*
 * The migration has three steps, and survives a crash at any point:
 *
 * 1. The new files are written to `migration/new`. The old files do not change, and a restart repeats this step.
 * 2. `CURRENT` moves to `format-5`. From here on the new files are authoritative, and the old release does not start.
 * 3. The other old files follow, and the new files take their place, `member.json` last. A restart continues this step.
 */

const workFolder = 'migration';
const newFolder = `${workFolder}/new`;
const oldFolder = 'format-5';
/**
 * An empty file that looks like a LevelDB table. It stops the old release, which would otherwise start with empty data
 * in a directory without `CURRENT`.
 */
const barrier = 'migrated.ldb';
const oldFile = /^(CURRENT|LOCK|LOG|LOG\.old|ACKNOWLEDGED|MANIFEST-\d+|\d+\.(log|ldb|dbtmp))$/;

export interface MigratingMember {
  readonly clusterId: string;
  readonly nodeId: NodeId;
  readonly initialVoters: readonly NodeId[];
  readonly joins?: boolean | undefined;
}

/** The options do not fit the old data. */
class OptionsMismatchError extends Error {}

/** Converts a data directory of format 5, and does nothing to any other. The process may be killed at any time. */
export async function migrate(directory: string, member: MigratingMember, logger: Logger): Promise<void> {
  const has = (path: string) => exists(join(directory, path));
  if ((await has(barrier)) && (await has(memberPath)) && (await has('CURRENT'))) {
    throw new Error(
      `${directory} has the data of an earlier release, and also data that was migrated from it. Keep only one: to migrate again, ` +
        `move ${memberPath}, ${logFolder}, history and ${snapshotFolder}/*.snapshot away on all members. Otherwise, move CURRENT away.`,
    );
  }
  if (!(await has(workFolder)) && ((await has(memberPath)) || !(await has('CURRENT')))) return;
  const files = new DiskFiles(directory);
  try {
    // The folder `log` is not created yet: on case-insensitive file systems, it collides with the old file `LOG`.
    await files.lock([]);
    if (await has(memberPath)) return await clearWork(directory);
    if (await has('CURRENT')) {
      logger.info('migrating the data of an earlier release');
      await convert(files, member);
    }
    if (!(await has(`${newFolder}/${memberPath}`))) return;
    await exchangeFiles(files);
    await clearWork(directory);
    logger.info(
      { oldFiles: join(directory, oldFolder) },
      'migrated the data: the cluster continues when all its members run this release; then you can delete the old files',
    );
  } catch (error) {
    if (error instanceof OptionsMismatchError) throw error;
    if (!(error instanceof StorageDamagedError)) throw openFailure(error, directory);
    throw new Error(
      `The data in ${directory} is from an earlier release, and is damaged: ${error.message}. Its files were not changed. ` +
        'If all other members have their data, move this directory away and start this member again: it receives the data ' +
        'from them. Otherwise, put a copy of the directory back. See docs/upgrade.md.',
      { cause: error },
    );
  } finally {
    await files.unlock();
  }
}

/** Writes the new files and retires `CURRENT` (steps 1 and 2 at the top of this file). */
async function convert(files: DiskFiles, member: MigratingMember): Promise<void> {
  const directory = files.place;
  await clearWork(directory);
  let lock: Level | undefined;
  try {
    lock = await lockOldData(directory);
    const copy = join(directory, workFolder, 'old');
    for (const folder of ['.', snapshotFolder]) {
      await makeDirectory(join(copy, folder));
      // `LOCK` is not copied, because closing any descriptor of that file would release the POSIX lock.
      for (const name of (await oldFilesIn(join(directory, folder))).filter((each) => each !== 'LOCK')) {
        await copyFile(join(directory, folder, name), join(copy, folder, name));
      }
    }
    const old = await readOldData(copy);
    if (old) checkOptions(old, member, directory);
    await writeNewData(join(directory, newFolder), old, member);
  } catch (error) {
    await lock?.close();
    await clearWork(directory);
    throw error;
  }
  try {
    await (await files.create(`${barrier}.new`, 0)).close();
    await files.rename(`${barrier}.new`, barrier);
    await files.rename('CURRENT', `${oldFolder}/CURRENT`);
  } finally {
    await lock.close();
  }
}

/**
 * Locks the old data. An empty database takes the lock through a link, so that LevelDB does not touch the old files.
 * @throws StorageLockedError
 */
async function lockOldData(directory: string): Promise<Level> {
  const folder = join(directory, workFolder, 'lock');
  const [original, alias] = [resolve(directory, 'LOCK'), join(folder, 'LOCK')];
  await makeDirectory(folder);
  await appendFile(original, '');
  await link(original, alias).catch(() => symlink(original, alias));
  await refuseIfLocked(directory, folder);
  const lock = new Level(folder);
  await lock.open();
  return lock;
}

/**
 * Throws unless the options match the old data. The members found their cluster again from their options, so with other
 * options some of them could continue without the rest.
 */
function checkOptions({ identity, voters }: OldData, member: MigratingMember, directory: string): void {
  const { nodeId, clusterId } = identity;
  const hasSamePeers = voters.toSorted().join() === member.initialVoters.toSorted().join();
  const needed = [
    ...(nodeId === member.nodeId ? [] : [`with --node-id ${nodeId}`]),
    ...(clusterId === member.clusterId ? [] : [`with --cluster-id ${clusterId}`]),
    ...(hasSamePeers ? [] : [`with --peers ${voters.map((id) => `${id}=HOST:PORT`).join(',')}`]),
    ...(member.joins ? ['without --join'] : []),
  ];
  if (needed.length === 0) return;
  throw new OptionsMismatchError(
    `The data in ${directory} is from an earlier release, and belongs to ${nodeId}. To migrate it, start this member ` +
      `${needed.join(' and ')}. Its files were not changed.`,
  );
}

/** Writes a data directory that looks like a restored backup: a snapshot of term 0, and an empty log. */
async function writeNewData(directory: string, old: OldData | null, member: MigratingMember): Promise<void> {
  const { clusterId, nodeId, initialVoters } = member;
  const membership = initialMembership(initialVoters);
  const state = old && old.last.index > 0 ? finalState(old) : null;
  const files = new DiskFiles(directory);
  const storage = new DurableStorage(files);
  await storage.open();
  try {
    if (state) {
      const meta = { index: state.header.appliedIndex, term: 0, membership };
      const staged = await StagedSnapshot.create(files, (work) => work(), meta, 1);
      for (const chunk of encodeCapture(state)) await staged.append(chunk);
      (await staged.finish(meta.index)).release();
    }
    const incarnation = randomBytes(16).toString('hex');
    await storage.initialise({ clusterId, nodeId, incarnation, migratedIndex: state?.header.appliedIndex }, membership);
  } finally {
    await storage.close();
  }
}

/** Moves the old files away, and the new files into place (step 3 at the top of this file). */
async function exchangeFiles(files: DiskFiles): Promise<void> {
  for (const folder of ['.', snapshotFolder]) {
    for (const name of await oldFilesIn(join(files.place, folder))) {
      await files.rename(join(folder, name), join(oldFolder, folder, name));
    }
  }
  for (const folder of [snapshotFolder, logFolder]) {
    for (const name of await files.list(join(newFolder, folder))) {
      await files.rename(join(newFolder, folder, name), join(folder, name));
    }
  }
  await files.rename(join(newFolder, memberPath), memberPath);
}

async function oldFilesIn(folder: string): Promise<readonly string[]> {
  return (await exists(folder)) ? (await readdir(folder)).filter((name) => oldFile.test(name)) : [];
}

const clearWork = (directory: string) => rm(join(directory, workFolder), { recursive: true, force: true });

/** Any error counts as a missing file. The storage reports an unreadable directory later, when it is opened. */
function exists(path: string): Promise<boolean> {
  return access(path).then(
    () => true,
    () => false,
  );
}
