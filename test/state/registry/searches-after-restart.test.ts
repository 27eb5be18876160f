import { expect, test } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import type { InstanceFilter } from '../../../src/shared/replicated/queries/catalog-queries.ts';
import { bytesOf, captureOf, decodeCapture, stateOf } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { RandomLog } from './random-commands.ts';
import { RestartLog } from './restart-log.ts';

const plain = (value: unknown): unknown => JSON.parse(JSON.stringify(value));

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

const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, at) => at + 1);

test.each(seeds)(
  'a member that loads snapshots finds the same instances as one that applies the log (seed %i)',
  (seed) => compare(new RandomLog(seed), 2_000),
);

test.each(seeds)('so it does after many restarts of routine instances (seed %i)', (seed) =>
  compare(new RestartLog(seed), 400),
);

function compare(log: RandomLog, entries: number): void {
  const steady = emptyState();
  let restarted = emptyState();
  let restarts = 0;
  for (let index = 1; index <= entries; index++) {
    const bytes = log.next(steady);
    expect(plain(restarted.apply(index, bytes))).toEqual(plain(steady.apply(index, bytes)));
    if (index % (entries / 20) !== 0) continue;
    restarted = stateOf(decodeCapture(bytesOf(captureOf(restarted)), 1_000, restarts++ % 2 ? 'own' : undefined));
    const filters = filtersFor(steady);
    expect(answersOf(restarted, filters)).toEqual(answersOf(steady, filters));
  }
}
