/**
 * At the feature level of a release, this build must do exactly what that release does, because both run in one cluster
 * during an upgrade. Release 0.4.0 keeps each instance as objects, so its results are also the truth for the rows.
 */

import { mkdtempSync, rmSync, symlinkSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, describe, expect, test } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { decodeCommand, encodeCommand } from '../../../src/state/registry/commands.ts';
import { columnsLevel, levelOf } from '../../../src/state/registry/levels.ts';
import type { encodeCapture, RegistryCapture } from '../../../src/state/registry/snapshot.ts';
import { bytesOf, captureOf, decodeCapture, stateOf } from '../../harness/machine-driver.ts';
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
const columnsOf = (state: ProjectedState) => bytesOf(withFormat(captureOf(state), columnsLevel));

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
  readonly encodeCapture: typeof encodeCapture;
}

async function importRelease(directory: string, level: number): Promise<Release> {
  const load = (path: string) => import(join(directory, `src/${path}.ts`));
  if (level >= 14) {
    return { ...(await load('projections/roster/projected-state')), ...(await load('state/registry/snapshot')) };
  }
  // The earlier releases have other folders, and their state creates its own rosters.
  const { RegistryState } = await load('registry/registry-state');
  return { emptyState: () => new RegistryState(), ...(await load('registry/snapshot')) };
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

  function compare(log: RandomLog, entries: number): void {
    const [truth, steady] = [released.emptyState(), emptyState()];
    let restarted = emptyState();
    let restarts = 0;
    for (let index = 1; index <= entries; index++) {
      const bytes = atLevel(releasedLevel, log.next(steady));
      const expected = plain(truth.apply(index, bytes));
      for (const state of [steady, restarted]) expect(plain(state.apply(index, bytes))).toEqual(expected);
      if (index % (entries / 20) !== 0) continue;
      const snapshot = Buffer.concat([...released.encodeCapture(inOneGo(truth.capturing()))]);
      expect(bytesOf(captureOf(restarted)).toString()).toBe(snapshot.toString());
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
