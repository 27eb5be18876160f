/**
 * At the feature level of a release, this build must do exactly what that release does, because both run in one cluster
 * during an upgrade. Release 0.4.0 keeps each instance as objects, so its results are also the truth for the rows.
 * Only the rosters may differ. Each release must read those of the other one, and one alignment must make them equal.
 */

import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import {
  emptyState,
  type ProjectedState,
  type restoringState,
} from '../../../src/projections/roster/projected-state.ts';
import { graceMs, lapseMs } from '../../../src/projections/roster/roster.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { AlignRostersCommand, Command, Stamp } from '../../../src/shared/replicated/machine.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { decodeCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { levelOf } from '../../../src/state/registry/levels.ts';
import {
  type CaptureDecoder,
  type encodeCapture,
  type RegistryCapture,
  replicatedPartOf,
} from '../../../src/state/registry/snapshot.ts';
import { bytesOf, captureOf, decodeCapture, registration, stateOf } from '../../harness/machine-driver.ts';
import {
  checkOut,
  commitOfLevelEleven,
  commitOfLevelFourteen,
  commitOfLevelThirteen,
  commitOfLevelTwelve,
} from '../../harness/released-programs.ts';
import { isLongRun } from '../../long-run.ts';
import { RandomLog } from './random-commands.ts';
import { RestartLog } from './restart-log.ts';

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

function atLevel(releasedLevel: number, bytes: Uint8Array): Uint8Array {
  const { requestId, stamp, command } = decodeCommand(bytes);
  if (levelOf(command) > releasedLevel) return encodeCommand('', { type: 'advance-clock' }, stamp);
  const isTooNew = 'featureLevel' in command && Number(command.featureLevel) > releasedLevel;
  return isTooNew ? encodeCommand(requestId ?? '', { ...command, featureLevel: releasedLevel }, stamp) : bytes;
}

const withFormat = (capture: RegistryCapture, format: number) => ({
  ...capture,
  header: { ...capture.header, format },
});
const columnsOf = (state: ProjectedState) => bytesOf(withFormat(captureOf(state), levelFor.instanceColumns));

/** Asks for each value of each listed instance. */
function filtersFor({ catalog }: ProjectedState): InstanceFilter[] {
  const ofInstances = [...catalog.all()].flatMap(({ status, registration }): InstanceFilter[] => {
    const { name, id, version, interfaces, metadata, source } = registration;
    return [
      { status, name: name.slice(0, 1) },
      { instance_id: id, version },
      { source, interface: Object.keys(interfaces)[0] },
      { environment: metadata.environment, tags: metadata.tags, dependency: metadata.dependencies?.[0] },
      ...Object.entries(metadata).map(([key, value]) => ({ metadata: { [key]: String([value].flat()[0]) } })),
    ];
  });
  return [{}, { status: 'serving' }, { leader: true }, ...ofInstances];
}

function answersOf({ catalog, storedBytes }: ProjectedState, filters: readonly InstanceFilter[]): unknown {
  return plain([
    storedBytes,
    catalog.nodes(),
    catalog.names.map((name) => ({ ...catalog.service(name)?.summaryIn('staging'), changed_at: null })),
    filters.map((filter) => catalog.select(filter, 3, 0)),
  ]);
}

interface Release {
  readonly emptyState: () => ProjectedState;
  readonly restoringState: typeof restoringState;
  readonly encodeCapture: typeof encodeCapture;
  readonly CaptureDecoder: typeof CaptureDecoder;
}

async function importRelease(directory: string, level: number): Promise<Release> {
  const load = (path: string) => import(join(directory, `src/${path}.ts`));
  if (level >= 14) {
    return { ...(await load('projections/roster/projected-state')), ...(await load('state/registry/snapshot')) };
  }
  // The earlier releases have other folders, and their state creates its own rosters.
  const { RegistryState } = await load('registry/registry-state');
  return {
    emptyState: () => new RegistryState(),
    restoringState: (capture: RegistryCapture) => RegistryState.restoring(capture),
    ...(await load('registry/snapshot')),
  };
}

const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, at) => at + 1);

describe.each([
  ['0.4.0', 11, commitOfLevelEleven],
  ['0.5.0', 12, commitOfLevelTwelve],
  ['0.6.0', 13, commitOfLevelThirteen],
  ['0.7.0', 14, commitOfLevelFourteen],
])('compared with %s at the feature level %i', (_, releasedLevel, commit) => {
  const directory = mkdtempSync(join(tmpdir(), 'manifest-results-'));
  let released: Release;

  beforeAll(async () => {
    await checkOut(commit, directory);
    symlinkSync(join(import.meta.dirname, '../../../node_modules'), join(directory, 'node_modules'));
    released = await importRelease(directory, releasedLevel);
  });
  afterAll(() => rmSync(directory, { recursive: true }));

  test.each(seeds)('a random log gives the same results, events, searches and snapshots (seed %i)', (seed) =>
    compare(new RandomLog(seed), 2_000),
  );

  test.each(seeds)('so does a log with many restarts of routine instances (seed %i)', (seed) =>
    compare(new RestartLog(seed), 400),
  );

  /** Applies a random log to a state of each build, and calls `check` after every 50 entries at the released level. */
  function runMixed(seed: number, check: (old: ProjectedState, own: ProjectedState, stamp: Stamp) => void): void {
    const [log, old, own] = [new RandomLog(seed), released.emptyState(), emptyState()];
    let checks = 0;
    for (let entry = 1; entry <= 1_500; entry++) {
      const bytes = atLevel(releasedLevel, log.next(own));
      for (const state of [old, own]) state.apply(state.appliedIndex + 1, bytes);
      if (entry % 50 !== 0 || own.position.featureLevel < releasedLevel) continue;
      check(old, own, decodeCommand(bytes).stamp);
      checks++;
    }
    expect(checks).toBeGreaterThan(10);
  }

  test.runIf(releasedLevel >= levelFor.storedRosters).each(seeds)(
    'each build opens the rosters of the other one whole (seed %i)',
    (seed) =>
      runMixed(seed, (old, own) => {
        const ofRelease = inOneGo(old.capturing());
        const opened = stateOf(decodeCapture(Buffer.concat([...released.encodeCapture(ofRelease)])));
        expect(plain(captureOf(opened).rosters)).toEqual(expect.arrayContaining(plain(ofRelease.rosters) as unknown[]));

        const decoder = new released.CaptureDecoder();
        decoder.push(bytesOf(captureOf(own)));
        const { rosters } = inOneGo(inOneGo(released.restoringState(decoder.finish())).capturing());
        expect(plain(rosters)).toEqual(expect.arrayContaining(plain(captureOf(own).rosters) as unknown[]));
      }),
  );

  test.runIf(releasedLevel >= levelFor.rosterAlignment).each(seeds)(
    'one alignment by either build makes the rosters equal, and time keeps them so (seed %i)',
    (seed) => {
      let rounds = 0;
      runMixed(seed, (old, own, stamp) => {
        const apply = (command: Command, laterMs: number) => {
          const bytes = encodeCommand('', command, { ...stamp, wallMs: stamp.wallMs + laterMs });
          for (const state of [old, own]) state.apply(state.appliedIndex + 1, bytes);
        };
        const expectEqual = () => expect(own.rostersAt(own.appliedIndex)).toEqual(old.rostersAt(old.appliedIndex));
        // The members ignore an alignment from the very millisecond of an `expect`.
        apply({ type: 'advance-clock' }, 1);
        const alignment = (++rounds % 2 ? old : own).alignmentOf(0, 1);
        expect(alignment).toMatchObject({ omitted: [] });
        apply(alignment as Command, 1);
        expectEqual();
        for (const laterMs of rounds % 5 === 0 ? [graceMs, lapseMs] : []) {
          apply({ type: 'advance-clock' }, laterMs);
          expectEqual();
        }
      });
    },
  );

  // Before level 14, an alignment begins such a roster again. An empty roster would differ from that of 0.6.0.
  test.runIf(releasedLevel >= levelFor.rosterAlignment)(
    'an alignment treats a service without a line as the release does',
    () => {
      const [old, own] = [released.emptyState(), emptyState()];
      const apply = (command: Command) => {
        const index = own.appliedIndex + 1;
        const bytes = encodeCommand('', command, { wallMs: 1_700_000_000_000 + index, leaseMs: index });
        for (const state of [old, own]) state.apply(index, bytes);
      };
      apply({ type: 'open-term', term: 1, coldStart: false, featureLevel: releasedLevel });
      apply({ type: 'register', registration: registration('web', 'a'), validateDependencies: false });
      apply({ type: 'set-maintenance', name: 'web', id: 'a', draining: true });
      apply({ ...(own.alignmentOf(0, 1) as AlignRostersCommand), lines: [] });
      expect(own.rostersAt(own.appliedIndex)).toEqual(old.rostersAt(old.appliedIndex));
    },
  );

  function compare(log: RandomLog, entries: number): void {
    const [truth, steady] = [released.emptyState(), emptyState()];
    let restarted = emptyState();
    let restarts = 0;
    for (let index = 1; index <= entries; index++) {
      const bytes = atLevel(releasedLevel, log.next(steady));
      const expected = plain(truth.apply(index, bytes));
      for (const state of [steady, restarted]) expect(plain(state.apply(index, bytes))).toEqual(expected);
      if (index % (entries / 20) !== 0) continue;
      const snapshot = Buffer.concat([...released.encodeCapture(replicatedPartOf(inOneGo(truth.capturing())))]);
      expect(bytesOf(replicatedPartOf(captureOf(restarted))).toString()).toBe(snapshot.toString());
      if (truth.position.featureLevel === releasedLevel) {
        const columns = columnsOf(restarted);
        expect(columns.toString()).toBe(columnsOf(steady).toString());
        restarted = stateOf(
          withFormat(decodeCapture(columns, 1_000, restarts++ % 2 ? 'own' : undefined), releasedLevel),
        );
      }
      const filters = filtersFor(truth);
      expect(answersOf(restarted, filters)).toEqual(answersOf(truth, filters));
    }
    expect(restarts).toBeGreaterThan(10);
  }
});
