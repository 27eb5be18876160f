/**
 * The log of a release must lead this build to the state that the release itself has saved in its backup. That state includes
 * the results of the commands and the rosters, so these tests fail if a rule of a released feature level changes. A new rule
 * of the rosters needs a capability, or else must list the services that it changes.
 */

import { execFileSync } from 'node:child_process';
import { readdirSync } from 'node:fs';
import { join } from 'node:path';
import { Level } from 'level';
import { pino } from 'pino';
import { expect, onTestFinished, test } from 'vitest';
import { DurableStorage } from '../../../src/consensus/storage/durable-storage.ts';
import { databaseFolder } from '../../../src/consensus/storage/folders.ts';
import { ReadOnlyFiles } from '../../../src/consensus/storage/read-only-files.ts';
import { readSnapshot } from '../../../src/member/log/snapshot-keeper.ts';
import { EventArchive } from '../../../src/projections/history/archive/event-archive.ts';
import { isKept, isOmitted } from '../../../src/projections/history/omitted-events.ts';
import type { StoredRoster } from '../../../src/projections/roster/stored-rosters.ts';
import { processScheduler } from '../../../src/shared/base/runtime/scheduler.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { bytesOf, captureOf, entry, instancesIn, stateOf, throughSnapshot } from '../../harness/machine-driver.ts';
import { releasedData } from '../../harness/released-data.ts';
import { temporaryDirectory } from '../programs/program.ts';
import { captureIn } from './released-level-12.ts';
import { expectServersAndRosters } from './released-level-14.ts';
import { expectLevelFifteen } from './released-level-15.ts';
import { expectLevelSixteen } from './released-level-16.ts';

const levelThirteen = '0.6.0-level-13.tar.gz';
const levelFourteen = '0.7.0-level-14.tar.gz';
const levelFifteen = '0.8.0-level-15.tar.gz';
const levelSixteen = '0.9.0-level-16.tar.gz';

/** Unpacks an archive, and returns a function that gives the path of a file in it. */
function unpack(archive: string): (...names: readonly string[]) => string {
  const directory = temporaryDirectory();
  execFileSync('tar', ['-xzf', join(releasedData, archive), '--no-same-owner', '-C', directory]);
  return (...names) => join(directory, ...names);
}

async function replay(directory: string, lastIndex: number): Promise<RegistryCapture> {
  const storage = new DurableStorage(new ReadOnlyFiles(directory));
  onTestFinished(() => storage.close());
  const opened = await storage.open();
  const state = await readSnapshot(storage, processScheduler);
  expect(state.appliedIndex).toBeLessThan(lastIndex);
  for (const { index, kind, data } of opened?.restored.entries ?? []) {
    if (index <= state.appliedIndex || index > lastIndex) continue;
    if (kind === 'membership') state.skip(index);
    else state.apply(index, data);
  }
  return captureOf(state);
}

/** In these services, a drained newcomer takes another vacancy than in 0.7.0. Their numbers must still be equal. */
const correctedServices: readonly (string | undefined)[] = [
  'succeeded-in-log',
  'replaced-workers-in-log',
  'renewed-workers-in-log',
  'named-twice-in-log',
];

/** The claims of level 16 are omitted, because this release replays that level with the rule for kept names. */
function linesOf(capture: RegistryCapture): string[] {
  const rosters = capture.rosters
    .filter((line) => !('claim' in line))
    .map((line) => {
      if (capture.header.format !== 14 || !correctedServices.includes(line.service)) return line;
      const { vacancies, notes: _notes, ...rest } = line as StoredRoster;
      return { ...rest, vacancies: vacancies?.length };
    });
  return bytesOf({ ...capture, rosters })
    .toString()
    .split('\n');
}

/** Returns the state in the backup. A failure shows only the first line that differs, because a state has thousands. */
async function expectReplay(directory: string, backup: string): Promise<RegistryCapture> {
  const saved = await captureIn(backup);
  const [expected, replayed] = [linesOf(saved), linesOf(await replay(directory, saved.header.appliedIndex))];
  const differing = expected.findIndex((line, at) => line !== replayed[at]);
  expect(replayed[differing]).toBe(expected[differing]);
  return saved;
}

// The rosters of `node-2` differ until it reaches the alignment in its log.
test.each([
  [levelThirteen, 'node-1'],
  [levelFourteen, 'node-1'],
  [levelFourteen, 'node-2'],
  [levelFifteen, 'node-1'],
  [levelSixteen, 'node-1'],
])('in %s, the snapshot and the log of %s lead to the backup', async (archive, member) => {
  const at = unpack(archive);
  await expectReplay(at(member), at('backup.snapshot'));
});

test('the snapshot and the log of level 14 each have the servers and the rosters of that level', async () => {
  const at = unpack(levelFourteen);
  const [snapshot = ''] = readdirSync(at('node-1/snapshots'));
  expectServersAndRosters(await captureIn(at('node-1/snapshots', snapshot)), 'in-snapshot');
  expectServersAndRosters(await captureIn(at('backup.snapshot')), 'in-log');
});

test.each([
  ['level-15', levelFifteen, expectLevelFifteen],
  ['level-16', levelSixteen, expectLevelSixteen],
])('the snapshot and the log in the folder %s each have what that level adds', async (folder, archive, expectLevel) => {
  const at = unpack(archive);
  const [snapshot = ''] = readdirSync(at(folder, 'node-1/snapshots'));
  expectLevel(await captureIn(at(folder, 'node-1/snapshots', snapshot)), 'in-snapshot');
  expectLevel(await expectReplay(at(folder, 'node-1'), at(folder, 'backup.snapshot')), 'in-log');
});

test('the claims in a backup of 0.9.0 become kept names, and stay when the level rises', async () => {
  const capture = await captureIn(unpack(levelSixteen)('level-16', 'backup.snapshot'));
  const state = stateOf(capture);
  const command = {
    type: 'raise-level',
    featureLevel: levelFor.keptNames,
    keptNames: state.keptNames.byUrgency(),
  } as const;
  state.apply(state.appliedIndex + 1, entry('', command, capture.header));
  const { keptNames } = throughSnapshot(state);
  const keepersOf = (service: string) =>
    [undefined, 'pr-16-on-staging' as const].map((label) => keptNames.keeps(service, label));
  for (const place of ['in-snapshot', 'in-log'])
    expect([keepersOf(`claimed-${place}`), keepersOf(`unclaimed-${place}`)]).toEqual([
      [true, true],
      [false, false],
    ]);
});

test('a log that three releases have written keeps the rosters of 0.6.0, and moves "prod" at level 14', async () => {
  const at = unpack(levelFourteen);
  const environmentsIn = async (backup: string) =>
    instancesIn(await expectReplay(at('upgraded/node-1'), at('upgraded', backup)))
      .filter(({ registration }) => registration.name === 'ledger')
      .map(({ registration }) => registration.metadata.environment);
  expect(await environmentsIn('level-13.snapshot')).toEqual([undefined, undefined, 'staging']);
  expect(await environmentsIn('backup.snapshot')).toEqual(['production', 'production', 'staging']);
});

test('a log of level 14 keeps the limits of lost locks and of further environments', async () => {
  const at = unpack(levelFourteen);
  const { lostLocks, rosters } = await expectReplay(at('full/node-1'), at('full/backup.snapshot'));
  expect([lostLocks.length, lostLocks.at(-1)?.node.slice(0, 6)]).toEqual([7_380, 'latest']);
  expect(rosters).toContainEqual(expect.objectContaining({ service: 'everywhere', environment: 'staging-3' }));
  expect(rosters).not.toContainEqual(expect.objectContaining({ service: 'everywhere', environment: 'staging-7' }));
});

test('the history of level 14 omits the routine changes of a mass restart, and has those of a failed instance', async () => {
  const database = new Level<string, Buffer>(unpack(levelFourteen)('full/node-1', databaseFolder), {
    valueEncoding: 'buffer',
  });
  await database.open();
  const archive = new EventArchive(() => database, pino({ level: 'silent' }));
  await archive.open();
  const events: RegistryEvent[] = [];
  for (let next = archive.startRevision + 1; next <= archive.lastRevision;) {
    const page = (await archive.around(next)) ?? [];
    expect(page[0]?.revision).toBe(next);
    events.push(...page);
    next += page.length;
  }
  await archive.close();
  await database.close();

  const ofPods = events.filter((event) => isKept(event) && event.instance.registration.name === 'pod');
  expect(ofPods.filter(({ type }) => type === 'registered')).toHaveLength(10_000);
  expect(ofPods.slice(10_000).map(({ instance }) => `${instance.registration.id} ${instance.status}`)).toEqual([
    'pods-0 unknown',
    'pods-0 unhealthy',
  ]);
  expect(events.filter(isOmitted).length).toBeGreaterThanOrEqual(2 * 9_999);
});
