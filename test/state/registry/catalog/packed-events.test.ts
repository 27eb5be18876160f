import { expect, onTestFinished, test, vi } from 'vitest';
import {
  eventsPerPage,
  memoryOfEvents,
  pagesOf,
  putsOf,
} from '../../../../src/projections/history/archive/archive-pages.ts';
import { EventHistory } from '../../../../src/projections/history/event-history.ts';
import { eventHeaderOf } from '../../../../src/state/registry/catalog/packed-events.ts';
import { RowReader } from '../../../../src/state/registry/catalog/rows.ts';
import { sliceInstances } from '../../../../src/state/registry/instance-changes.ts';
import { MachineDriver } from '../../../harness/machine-driver.ts';

/** Returns the changes of status of a cold start, and a spy that counts two rows for each header of an event. */
function coldStart(instances: number) {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  for (let i = 0; i < instances; i++) machine.register('web', `web-${i}`);
  const start = machine.state.position.revision;
  const { events } = machine.openTerm(2, true);
  expect(events).toHaveLength(instances);
  const rowsRead = vi.spyOn(RowReader.prototype, 'at');
  onTestFinished(() => rowsRead.mockRestore());
  return { start, events, rowsRead };
}

test('the parts of a member share the headers of a slice, and a full history builds none to forget an event', () => {
  const { start, events, rowsRead } = coldStart(sliceInstances);
  const history = new EventHistory({ revision: start, wallMs: 0 }, 10, 2 ** 20);
  for (const event of events) history.add(event);
  expect([...history.ofService('web')]).toHaveLength(10);
  expect(rowsRead.mock.calls.length).toBe(0);
  for (let part = 0; part < 3; part++)
    expect(events.map((event) => eventHeaderOf(event).revision - start)).toEqual(events.map((_, at) => at + 1));
  expect(rowsRead.mock.calls.length).toBeLessThanOrEqual(2 * events.length);
});

test('storing a page builds the header of each event only once', () => {
  const { events, rowsRead } = coldStart(eventsPerPage);
  memoryOfEvents(events);
  for (const page of pagesOf(events)) putsOf(page);
  expect(rowsRead.mock.calls.length).toBeLessThanOrEqual(2 * events.length);
});
