import { expect, onTestFinished, test, vi } from 'vitest';
import { emptyState, type ProjectedState } from '../../../src/projections/roster/projected-state.ts';
import { StatusRun } from '../../../src/state/registry/catalog/status-runs.ts';
import { RoutineChanges } from '../../../src/state/registry/routine-changes.ts';
import { bytesOf, captureOf } from '../../harness/machine-driver.ts';
import { isLongRun } from '../../long-run.ts';
import { RestartLog } from './restart-log.ts';

const seeds = Array.from({ length: isLongRun ? 20 : 1 }, (_, at) => at + 1);

/** If this test fails after you have added a consumer of events to the state machine, `RoutineChanges` must tell it too. */
test.each(seeds)('routine changes have the same effect as the ordinary path (seed %i)', (seed) => {
  const log = new RestartLog(seed);
  const [ordinary, routine] = [emptyState(), emptyState()];
  const inRuns = vi.spyOn(StatusRun.prototype, 'add');
  onTestFinished(() => inRuns.mockRestore());
  const withoutShortCut = <T>(work: () => T): T => {
    const spies = (['restart', 'heartbeat'] as const).map((name) =>
      vi.spyOn(RoutineChanges.prototype, name).mockReturnValue(false),
    );
    const result = work();
    for (const spy of spies) spy.mockRestore();
    return result;
  };
  const viewOf = (state: ProjectedState) => [
    bytesOf(captureOf(state)).toString(),
    state.catalog.counts(),
    state.catalog.nodes(),
    state.catalog.names.map((name) => [
      state.lastChange(name),
      state.catalog.service(name)?.summary(),
      state.catalog.service(name)?.countsIn('staging'),
    ]),
    state.catalog.select({ status: 'unknown' }, 100, 0).instances.map(({ leaseId }) => leaseId),
  ];
  for (let index = 1; index <= 500; index++) {
    const bytes = log.next(routine);
    const expected = withoutShortCut(() => JSON.parse(JSON.stringify(ordinary.apply(index, bytes))));
    expect(JSON.parse(JSON.stringify(routine.apply(index, bytes)))).toEqual(expected);
    if (index % 5 === 0) expect(viewOf(routine)).toEqual(viewOf(ordinary));
  }
  expect(inRuns.mock.calls.length).toBeGreaterThan(300);
});
