/** Finds the data with which a restore begins, and the newer data whose removals it applies. Nothing here writes a file. */

import { existsSync, readdirSync, statSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { buffer } from 'node:stream/consumers';
import { snapshotFolder } from '../../consensus/storage/folders.ts';
import type { ReadGuard } from '../../consensus/storage/guarded-file.ts';
import { memberPath } from '../../consensus/storage/member-file.ts';
import { encodeSnapshotFile, readFirstChunk } from '../../consensus/storage/snapshot-file.ts';
import { restoringState } from '../../projections/roster/projected-state.ts';
import { inOneGo } from '../../shared/base/slices.ts';
import { encodeCapture, headerOf } from '../../state/registry/snapshot.ts';
import {
  type Backup,
  BackupError,
  type BackupFile,
  backUpDirectory,
  beginsLikeBackup,
  captureOf,
  verifyForRestore,
  withFile,
} from './backup-files.ts';
import { applyRemovals, type Removal } from './later-removals.ts';

export interface RestoreSource {
  /** The backup file or the data directory that was chosen. If a backup replaces a damaged log, `file` has its path. */
  readonly path: string;
  /** Describes the chosen data as it was saved. */
  readonly backup: Backup;
  /** The verified bytes to restore, without the removals. They are in memory, so the source may be moved meanwhile. */
  readonly file: BackupFile;
  readonly removals: readonly Removal[];
  /** Says what is damaged and what is lost, if the data comes from a damaged log. */
  readonly damage?: string | undefined;
  /** The time of the newest data whose removals are known. */
  readonly knownUntilMs: number;
  /** The newer files that could not be read. */
  readonly skipped: readonly string[];
}

interface Candidate {
  readonly path: string;
  readonly header: Pick<Backup['header'], 'foundingRevision' | 'appliedIndex' | 'wallMs' | 'term'>;
  open(): Promise<BackupFile>;
}

export const isDirectory = (path: string): boolean => statSync(path, { throwIfNoEntry: false })?.isDirectory() ?? false;

/** Tells a data directory, even a damaged one, from a folder of backups. */
export const isDataDirectory = (path: string): boolean =>
  [memberPath, snapshotFolder].some((name) => existsSync(join(path, name)));

/**
 * @param path a backup, a folder of backups, or a data directory
 * @param places further folders of backups and data directories, which may be missing or damaged
 * @throws BackupError, or what is wrong with the data directory
 */
export async function readRestoreSource(
  path: string,
  places: readonly string[],
  guard?: ReadGuard,
): Promise<RestoreSource> {
  const skipped = new Set<string>();
  const named = await choose(path, skipped, guard);
  const folders = new Set([...(isDataDirectory(named.path) ? [] : [dirname(named.path)]), ...places]);
  const others: Candidate[] = [];
  for (const folder of folders) if (folder !== named.path) others.push(...(await candidatesIn(folder, guard)));
  const chosen = named.damage ? await orLaterBackup(named, others, skipped) : named;
  const { backup } = chosen;
  const { foundingRevision, appliedIndex, wallMs } = backup.header;
  const newer = others.filter(({ header }) =>
    header.foundingRevision === foundingRevision ? header.appliedIndex > appliedIndex : header.wallMs > wallMs,
  );
  let { file } = chosen;
  let knownUntilMs = wallMs;
  const removals: Removal[] = [];
  for (const group of byCluster(newer)) {
    const later = await firstThatWorks(group, skipped, async (each) => captureOf(await each.open()));
    if (!later) continue;
    const capture = await captureOf(file);
    const state = inOneGo(restoringState(capture));
    removals.push(...applyRemovals(state, capture, later));
    if (later.header.foundingRevision === foundingRevision) knownUntilMs = later.header.wallMs;
    if (state.appliedIndex === capture.header.appliedIndex) continue;
    const chunks = encodeCapture(inOneGo(state.capturing()));
    const origin = backup.origin ?? { clusterId: '', clusterIdentity: null };
    const parts = encodeSnapshotFile({ ...backup.meta, index: state.appliedIndex }, chunks, origin);
    file = inMemory(file.path, Buffer.concat([...parts]));
  }
  return { path: chosen.path, backup, file, damage: chosen.damage, removals, knownUntilMs, skipped: [...skipped] };
}

type Chosen = Pick<RestoreSource, 'path' | 'backup' | 'file' | 'damage'>;

async function choose(path: string, skipped: Set<string>, guard?: ReadGuard): Promise<Chosen> {
  const verified = async (file: BackupFile) => ({ path: file.path, file, backup: await verifyForRestore(file) });
  if (!isDirectory(path)) return verified(await readWhole(path, guard));
  if (isDataDirectory(path)) {
    const file = await readDirectory(path, guard);
    return { ...(await verified(file)), damage: file.damage };
  }
  const [newest, ...earlier] = byCluster(await candidatesIn(path, guard));
  if (!newest) {
    throw new BackupError(
      `${path} has neither a backup nor the data of a member. Name your copy of the backups, or the data directory on the machine of a surviving member.`,
    );
  }
  // A restored cluster continues the log's indexes. A cluster with a lower index may have begun empty by mistake.
  const rival = earlier.find(([each]) => each.header.appliedIndex > newest[0].header.appliedIndex);
  if (rival) {
    throw new BackupError(
      `${path} has backups of different clusters, and the newest cluster may have begun empty. Compare ${newest[0].path} and ${rival[0].path} with "chora-manifest snapshot inspect", and name one of them.`,
    );
  }
  const chosen = await firstThatWorks(newest, skipped, async (each) => verified(await each.open()));
  if (chosen) return chosen;
  throw new BackupError(
    `No backup of the newest cluster in ${path} can be restored. To see why, name one of them, such as ${newest[0].path}.`,
  );
}

/** A backup has only committed entries. If it ends after the intact part of a log, it lacks no write that this part has acknowledged. */
async function orLaterBackup(damaged: Chosen, others: readonly Candidate[], skipped: Set<string>): Promise<Chosen> {
  const { foundingRevision, appliedIndex } = damaged.backup.header;
  const isLater = ({ path, header }: Candidate): boolean =>
    !isDirectory(path) && header.foundingRevision === foundingRevision && header.appliedIndex > appliedIndex;
  const later = await firstThatWorks(byCluster(others.filter(isLater)).flat(), skipped, async (each) => {
    const file = await each.open();
    return { file, backup: await verifyForRestore(file) };
  });
  if (!later) return damaged;
  const replacement = `${later.file.path} reaches entry ${later.backup.header.appliedIndex}, so it is restored instead.`;
  return { ...damaged, ...later, damage: `${damaged.damage} ${replacement}` };
}

/** Groups the candidates by their cluster. The newest cluster, and the newest data of each cluster, come first. */
function byCluster(candidates: readonly Candidate[]): [Candidate, ...Candidate[]][] {
  const groups = new Map<number, [Candidate, ...Candidate[]]>();
  // The position in the log decides, because a clock may have been wrong.
  const sorted = [...candidates].sort(
    ({ header: one }, { header: other }) => other.term - one.term || other.appliedIndex - one.appliedIndex,
  );
  for (const each of sorted) {
    const group = groups.get(each.header.foundingRevision);
    if (group) group.push(each);
    else groups.set(each.header.foundingRevision, [each]);
  }
  return [...groups.values()].sort(([one], [other]) => other.header.wallMs - one.header.wallMs);
}

async function firstThatWorks<T>(
  candidates: readonly Candidate[],
  skipped: Set<string>,
  read: (candidate: Candidate) => Promise<T>,
): Promise<T | undefined> {
  for (const each of candidates) {
    const result = await read(each).catch(() => void skipped.add(each.path));
    if (result) return result;
  }
  return undefined;
}

/** Reads only the beginning of each file. It omits whatever cannot be read, because the folder can hold any other files. */
async function candidatesIn(folder: string, guard?: ReadGuard): Promise<Candidate[]> {
  const describe = async (file: BackupFile) =>
    headerOf(await readFirstChunk(file, file.path), Number.POSITIVE_INFINITY);
  const found: Candidate[] = [];
  if (isDataDirectory(folder)) {
    const file = await readDirectory(folder, guard).catch(() => null);
    if (file) return [{ path: folder, header: await describe(file), open: async () => file }];
    return candidatesIn(join(folder, snapshotFolder), guard);
  }
  for (const path of filesIn(folder)) {
    const read = async () => {
      if (!statSync(path).isFile() || !(await beginsLikeBackup(path, guard))) return;
      found.push({ path, header: await withFile(path, describe, guard), open: () => readWhole(path, guard) });
    };
    await Promise.allSettled([read()]);
  }
  return found;
}

/** Returns the paths in a folder, or none if it cannot be read. */
export function filesIn(folder: string): string[] {
  try {
    return readdirSync(folder).map((name) => join(folder, name));
  } catch {
    return [];
  }
}

function inMemory(path: string, bytes: Buffer): BackupFile {
  return { path, read: async (offset, size) => bytes.subarray(offset, offset + size) };
}

function readWhole(path: string, guard?: ReadGuard): Promise<BackupFile> {
  return withFile(path, async (file) => inMemory(path, await file.readAll()), guard);
}

/** Returns a backup of all that is intact in the data directory of a stopped member. */
export async function readDirectory(
  path: string,
  guard?: ReadGuard,
): Promise<BackupFile & Pick<RestoreSource, 'damage'>> {
  let damage: string | undefined;
  const parts = await backUpDirectory(path, guard, (description) => {
    damage = description;
  });
  return { ...inMemory(path, await buffer(parts)), damage };
}
