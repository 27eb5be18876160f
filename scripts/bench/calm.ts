import { readdirSync, statSync } from 'node:fs';
import { extname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { databaseFolder, snapshotFolder } from '../../src/consensus/storage/folders.ts';
import type { System } from './systems/system.ts';

/** A member waits up to this long between the last change and its snapshot. */
const quietMs = 6_000;

/** A member that has only just started can be quiet because its postponed work has not begun yet. */
const minMs = 15_000;

export const calmMethod = `A cluster of Manifest is calm when no member has written its history or a snapshot for ${quietMs / 1_000} s, and at least ${minMs / 1_000} s have passed since all members responded.`;

/**
 * Waits until the members have done the work that they have postponed after a restart.
 * @param respondedMs when all members responded, by `performance.now`
 */
export async function untilCalm(system: System, respondedMs: number, signal: AbortSignal): Promise<void> {
  const folders = system.grpcTargets.flatMap((_, i) =>
    [databaseFolder, snapshotFolder].map((name) => join(system.dataDirectory(i), name)),
  );
  const writtenMs = (path: string) => statSync(path, { throwIfNoEntry: false })?.mtimeMs ?? Date.now();
  // The files without an extension are notes, which a calm member writes too.
  const dataIn = (folder: string) => readdirSync(folder).flatMap((name) => (extname(name) ? join(folder, name) : []));
  const lastWriteMs = () => Math.max(...folders.flatMap(dataIn).map(writtenMs));
  while (performance.now() < respondedMs + minMs || Date.now() < lastWriteMs() + quietMs)
    await sleep(250, undefined, { signal });
}
