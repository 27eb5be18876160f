/** Checks what scripts/release/level-13.ts has left behind. */

import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { backUpDirectory, saveBackup } from '../../../src/member/backup/backup-files.ts';
import { restoringState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { instancesIn } from '../../harness/machine-driver.ts';
import { captureIn } from './released-level-12.ts';

/** Reads the files of an unpacked archive before a member has started on them, and has forgotten the old removals. */
export async function expectAlignmentAndRemovals(directory: string): Promise<void> {
  const at = (...names: readonly string[]) => join(directory, ...names);
  const [snapshot = ''] = readdirSync(at('node-2/snapshots'));
  const stored = await captureIn(at('node-2/snapshots', snapshot));
  await saveBackup(at('aligned.snapshot'), await backUpDirectory(at('node-2')));
  const replayed = await captureIn(at('aligned.snapshot'));

  // This member has the roster only from the alignment in its log.
  const loopIn = ({ rosters }: RegistryCapture) => rosters.filter(({ service }) => service === 'looping-in-snapshot');
  expect(loopIn(stored)).toEqual([]);
  expect(loopIn(replayed)).toMatchObject([{ relapses: [{ failures: Array(3).fill({ id: 'one' }) }] }]);

  expectRound(stored, 'in-snapshot');
  expectRound(replayed, 'in-log');
  expectRound(await captureIn(at('backup.snapshot')), 'in-log');
}

function expectRound(capture: RegistryCapture, prefix: string): void {
  const named = <Item extends { name: string }>(items: Iterable<Item>, kind: string) =>
    [...items].filter(({ name }) => name === `${kind}-${prefix}`);
  expect(named(capture.departures, 'pay')).toMatchObject([{ consul_name: `pay_${prefix}` }]);
  expect(named(capture.tombstones, 'long-node')).toMatchObject([{ node: 'n'.repeat(254) }]);
  const clashing = instancesIn(capture).filter(({ registration }) => registration.name === `pay-${prefix}`);
  expect(clashing.map(({ maintenance }) => Boolean(maintenance?.draining))).toEqual([false, false]);

  const { rosters } = inOneGo(restoringState(capture));
  expect(rosters.of(`twins-${prefix}`)).toMatchObject([{ serving: 2, usual: 1 }]);
  expect(rosters.of(`expected-${prefix}`)[0]?.vacancies.all()).toMatchObject(Array(130).fill({ isAdded: true }));
}
