import { existsSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { refuseIfLocked } from '../../consensus/storage/files.ts';
import { DirectoryError, makeDirectory } from '../../consensus/storage/make-directory.ts';
import { format } from '../../consensus/storage/member-file.ts';
import { StorageLockedError } from '../../consensus/storage/storage.ts';
import { secretFileIn } from '../../server/config/secret-files.ts';
import { createSecretFile } from '../../server/config/secret-writing.ts';
import { directoryHint } from '../serve/start-failure.ts';
import { CommandError, exitCodes, usageError } from '../terminal/exit-codes.ts';
import { maxMembers, type PlannedMember, planCluster } from './dev-plan.ts';

const noteName = 'cluster.json';

/**
 * Prepares the data directory. Data of earlier runs is kept unless `fresh` is set, which deletes only the files that
 * `dev` created.
 * @throws CommandError if another cluster uses the data, if the data belongs to a cluster with another number of
 *   members, or if another version of this program wrote the data
 */
export async function prepareData(directory: string, plan: readonly PlannedMember[], fresh: boolean): Promise<void> {
  const note = join(directory, noteName);
  await refuseIfInUse(directory, note);
  if (fresh) removeData(directory);
  else checkEarlierData(directory, note, plan.length);
  await makeDataDirectory(directory);
  createSecretFile(secretFileIn(directory));
  writeFileSync(note, `${JSON.stringify({ members: plan.length, process: process.pid, format })}\n`);
}

/**
 * Refuses a directory that a running cluster uses, because `--fresh` would delete that cluster's data. The check of the
 * ports misses a cluster that runs on other ports.
 */
async function refuseIfInUse(directory: string, note: string): Promise<void> {
  for (const { dataDirectory } of planCluster(maxMembers, 1, directory)) {
    if (!existsSync(dataDirectory)) continue;
    try {
      await refuseIfLocked(dataDirectory);
    } catch (error) {
      if (!(error instanceof StorageLockedError)) throw error;
      const hint = 'stop that cluster first, or choose another directory with --data';
      const running = parseNumber(note, 'process');
      const which = running === null ? 'another cluster' : `another cluster (process ${running})`;
      throw new CommandError(`${which} uses the data in ${directory}`, exitCodes.failure, hint);
    }
  }
}

async function makeDataDirectory(directory: string): Promise<void> {
  try {
    await makeDirectory(directory);
  } catch (error) {
    if (!(error instanceof DirectoryError)) throw error;
    throw new CommandError(error.message, exitCodes.failure, directoryHint(error, '--data'));
  }
}

function removeData(directory: string): void {
  for (const { dataDirectory, logFile } of planCluster(maxMembers, 1, directory)) {
    rmSync(dataDirectory, { recursive: true, force: true });
    rmSync(logFile, { force: true });
  }
  rmSync(join(directory, noteName), { force: true });
  rmSync(secretFileIn(directory), { force: true });
}

/**
 * Refuses the data of an earlier run if its storage format or its number of members differs. The data contains the list
 * of members, so another --nodes cannot resize the cluster.
 */
function checkEarlierData(directory: string, note: string, memberCount: number): void {
  const before = parseNumber(note, 'members');
  if (before === null) return;
  // Data in storage format 5 is accepted, because members migrate it. Its cluster.json has no `process` field.
  const isMigrated = parseNumber(note, 'process') === null;
  if (!isMigrated && parseNumber(note, 'format') !== format) {
    const message = `another version of this program wrote the data in ${directory}, and this version cannot read it`;
    throw new CommandError(
      message,
      exitCodes.failure,
      'delete the data with --fresh, or choose another directory with --data',
    );
  }
  if (before === memberCount) return;
  throw usageError(
    `the data in ${directory} belongs to a cluster of ${before}, not ${memberCount}`,
    `use --nodes ${before}, delete the data with --fresh, or choose another directory with --data`,
  );
}

/** Reads a number from cluster.json. Returns `null` if the file is missing or damaged, or lacks the key. */
function parseNumber(note: string, key: 'members' | 'process' | 'format'): number | null {
  try {
    const { [key]: value } = JSON.parse(readFileSync(note, 'utf8')) as Readonly<Record<string, unknown>>;
    return typeof value === 'number' ? value : null;
  } catch {
    return null;
  }
}
