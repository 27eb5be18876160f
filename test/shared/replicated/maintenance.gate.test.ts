import { beforeEach, expect, test } from 'vitest';
import { groupingChanges, toPastChange } from '../../../src/projections/history/grouped-changes.ts';
import { toChangeEvent } from '../../../src/projections/history/watching.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { differences } from '../../../src/shared/model/differences.ts';
import type { RegistryEvent } from '../../../src/shared/replicated/machine.ts';
import type { MaintenanceUpdate } from '../../../src/shared/replicated/records.ts';
import { toRecord } from '../../../src/state/registry/catalog/views.ts';
import { hashOf, MachineDriver, throughSnapshot } from '../../harness/machine-driver.ts';
import { instancesOf } from '../../state/registry/instances.ts';

let machine: MachineDriver;

beforeEach(() => {
  machine = new MachineDriver();
  machine.openTerm(1, false);
  for (const id of ['a', 'b', 'c']) machine.register('web', id);
});

const set = (id: string, change: Omit<MaintenanceUpdate, 'name' | 'id'>) =>
  machine.apply({ type: 'set-maintenance', name: 'web', id, ...change });

const shown = (id: string, state = machine.state) => {
  const instance = state.catalog.find('web', id);
  const { draining, weight } = instance ? toRecord(instance) : {};
  return { draining, weight };
};

test('lists draining instances last, even when others are unhealthy', () => {
  set('a', { draining: true });
  machine.expire(machine.state.catalog.leaseIdOf('web', 'b') ?? 0, 'unhealthy');
  expect(instancesOf(machine.state.catalog, 'web').map(({ registration }) => registration.id)).toEqual(['c', 'b', 'a']);
});

test('changes only what is set, and is an event for watchers unless nothing changes', () => {
  const { result, events } = set('a', { draining: true });
  const { revision } = machine.state.position;
  expect(result).toEqual({ type: 'maintenance', draining: true, weight: 100, revision });
  expect(toChangeEvent(events[0] as RegistryEvent, {})).toMatchObject({
    type: 'updated',
    revision,
    record: { id: 'a', draining: true, changed: ['draining'] },
  });
  expect(set('a', { weight: 10 }).result).toMatchObject({ draining: true, weight: 10 });
  expect(set('a', { weight: 10, draining: true })).toMatchObject({ events: [], result: { revision: revision + 1 } });
});

test('survives heartbeats, new registrations, expiry to unhealthy and snapshots, and ends with the instance', () => {
  const expected = { draining: true, weight: 7 };
  set('a', expected);
  machine.heartbeat(machine.state.catalog.leaseIdOf('web', 'a') ?? 0);
  machine.expire(machine.state.catalog.leaseIdOf('web', 'a') ?? 0, 'unhealthy');
  expect(shown('a')).toEqual(expected);
  machine.register('web', 'a');
  expect(shown('a')).toEqual(expected);
  const restored = throughSnapshot(machine.state);
  expect(shown('a', restored)).toEqual(expected);
  expect(hashOf(restored)).toBe(hashOf(machine.state));
  machine.deregister('web', 'a');
  machine.register('web', 'a');
  expect(shown('a')).toEqual({});
});

test('is refused for an instance that is not registered', () => {
  expect(set('d', { draining: true }).result).toMatchObject({ type: 'refused', code: 'service_not_found' });
});

test('appears in the history with both values, and only equal changes are combined', () => {
  const events = [
    { id: 'a', draining: true },
    { id: 'b', draining: true },
    { id: 'a', draining: false },
  ].flatMap(({ id, draining }) => set(id, { draining }).events);
  const groups = inOneGo(groupingChanges(events.toReversed(), true, 10)).map((group) => toPastChange(group, {}));
  expect(groups.map((change) => [change.count, differences(change)])).toEqual([
    [1, [{ field: 'draining', before: 'true', after: 'false' }]],
    [2, [{ field: 'draining', before: 'false', after: 'true' }]],
  ]);
});
