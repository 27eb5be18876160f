import { expect, test, vi } from 'vitest';
import { recallHistory } from '../../src/member/start-up.ts';
import { History } from '../../src/projections/history/history.ts';
import { Scheduler } from '../../src/shared/base/runtime/scheduler.ts';
import { systemClock } from '../../src/shared/base/runtime/system-facilities.ts';
import { MachineDriver } from '../harness/machine-driver.ts';

test.each([
  ['later if a cold start would displace it', 12, 1, 0],
  ['at once for a small fleet', 12, 2, 1],
  ['at once if the rosters are built from it', 11, 1, 1],
])('the history is recalled %s', async (_, featureLevel, historyEvents, recallsAtStart) => {
  const machine = new MachineDriver();
  machine.apply({ type: 'raise-level', featureLevel }, '');
  for (const id of ['a', 'b']) machine.register('web', id);
  const history = new History(machine.state.position, new Scheduler(systemClock), { historyEvents });
  const recall = vi.spyOn(history, 'recall');
  const later = await recallHistory(history, machine.state, machine.state.guard);
  expect(recall).toHaveBeenCalledTimes(recallsAtStart);
  await later?.();
  expect(recall).toHaveBeenCalledTimes(1);
});
