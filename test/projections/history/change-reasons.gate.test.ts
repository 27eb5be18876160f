import { expect, test } from 'vitest';
import { decodeEvents, encodePage } from '../../../src/projections/history/event-page.ts';
import { describingChanges } from '../../../src/projections/history/past-changes.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { completeChecks } from '../../../src/shared/replicated/checks/check-schemas.ts';
import type { CheckBody, CheckStatus } from '../../../src/shared/replicated/checks/checks.ts';
import { conditionOf } from '../../../src/shared/replicated/conditions.ts';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import type { Command, RegistryEvent, SetMaintenanceCommand } from '../../../src/shared/replicated/machine.ts';
import type { Registration } from '../../../src/shared/replicated/records.ts';
import { MachineDriver, registration, throughSnapshot, ttl } from '../../harness/machine-driver.ts';

class World {
  readonly machine = new MachineDriver();
  events: RegistryEvent[] = [];

  constructor() {
    this.apply({ type: 'open-term', term: 1, coldStart: true, featureLevel: levelFor.reasons });
  }

  apply(command: Command): void {
    this.events.push(...this.machine.apply(command).events);
  }

  register(id: string, change: Partial<Registration> = {}): void {
    this.apply({
      type: 'register',
      registration: { ...registration('svc', id), ...change },
      validateDependencies: false,
    });
  }

  instance(id: string, state = this.machine.state) {
    const instance = state.catalog.find('svc', id);
    if (!instance) throw new Error(`${id} is not listed.`);
    return instance;
  }

  expire(id: string, to: 'unhealthy' | 'removed'): void {
    this.events.push(...this.machine.expire(this.instance(id).leaseId, to).events);
  }

  report(id: string, status: CheckStatus, output: string, removes = false): void {
    const { leaseId, checks } = this.instance(id);
    const report = { leaseId, position: 0, revision: checks?.[0]?.revision ?? 0, status, output, removes };
    this.apply({ type: 'report-checks', reports: [report] });
  }

  /** Returns the changes since the previous call, oldest first, after they went through a page of the archive. */
  changes(grouped = false) {
    const stored = decodeEvents(encodePage(this.events.splice(0)));
    return inOneGo(describingChanges(stored.toReversed(), {}, grouped, 100)).changes.toReversed();
  }

  reasons() {
    return this.changes().map(({ reason }) => reason);
  }
}

const withCheck = (check: CheckBody) => ({ checks: completeChecks([check], {}, ttl) });
const probed = withCheck({ type: 'tcp', target: 'h:1', remove_after: 1 });

test.each([
  ['without checks', {}],
  ['with a ttl check', withCheck({ type: 'ttl' })],
])('the history names missing heartbeats and a restart for an instance %s', (_, change) => {
  const world = new World();
  world.register('one', change);
  world.apply({ type: 'open-term', term: 2, coldStart: true });
  world.apply({ type: 'heartbeats', leaseIds: [world.instance('one').leaseId] });
  world.expire('one', 'unhealthy');
  world.expire('one', 'removed');
  expect(world.reasons()).toEqual([undefined, 'the registry restarted', undefined, 'no heartbeat', 'no heartbeat']);
});

test('the history names the failing check with its output, and gives no reason for a recovery', () => {
  const world = new World();
  world.register('one', probed);
  world.report('one', 'warning', 'slow');
  world.report('one', 'passing', '');
  world.report('one', 'critical', 'refused');
  world.machine.pass(2_000);
  world.report('one', 'critical', 'refused', true);
  const failed = 'check tcp failed: refused';
  expect(world.reasons()).toEqual([undefined, 'check tcp has a warning: slow', undefined, failed, failed]);
});

test("the reason of a drain lasts as long as the drain, and does not make it Consul's maintenance", () => {
  const world = new World();
  const set = (fields: Partial<SetMaintenanceCommand>) =>
    world.apply({ type: 'set-maintenance', name: 'svc', id: 'one', ...fields });
  world.register('one');
  set({ draining: true, note: 'kernel update' });
  set({ draining: true, note: 'kernel update' });
  set({ draining: true });
  set({ weight: 5, note: 'small machine' });
  const restored = world.instance('one', throughSnapshot(world.machine.state));
  expect(restored.maintenance).toEqual({ draining: true, weight: 5, note: 'kernel update' });
  expect(conditionOf(restored).drain).toBe('draining');
  set({ draining: false });
  expect(world.instance('one').maintenance).toEqual({ draining: false, weight: 5 });
  set({ draining: true, reason: 'new disk' });
  set({ draining: false });
  expect(world.reasons()).toEqual([undefined, 'kernel update', 'small machine', undefined, 'new disk', undefined]);
});

test('changes with different reasons are not grouped, but the output of a check does not split a group', () => {
  const world = new World();
  const ids = ['a', 'b', 'c'];
  for (const id of ids) world.register(id, probed);
  world.changes();
  for (const id of ids) world.report(id, 'critical', `${id} refused`);
  for (const id of ids)
    world.apply({ type: 'deregister', name: 'svc', id, leaseId: null, reason: `exit code ${id === 'c' ? 7 : 0}` });
  expect(world.changes(true).map(({ count, reason }) => [count, reason])).toEqual([
    [3, 'check tcp failed: c refused'],
    [2, 'exit code 0'],
    [1, 'exit code 7'],
  ]);
});

test('an instance that becomes permanent is not grouped with an instance that only registers again', () => {
  const world = new World();
  for (const id of ['a', 'b']) world.register(id);
  world.changes();
  world.register('a');
  world.register('b', { permanent: true });
  expect(world.changes(true)).toHaveLength(2);
});
