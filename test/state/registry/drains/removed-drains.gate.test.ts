import { expect, test } from 'vitest';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import { DrainDriver, endOf, ofRun } from './drain-driver.ts';

/** Drains an instance, gives it a weight, lets it expire, and returns its last lease id. */
function expireParked(machine: DrainDriver, id = 'web-1'): number {
  const { leaseId } = machine.web(id);
  machine.set(id, { draining: true, weight: 1, force: true });
  machine.expire(leaseId, 'removed');
  machine.pass(3_600_000);
  return leaseId;
}

test('a drain and a weight outlast an expiry if the same process returns', () => {
  const machine = new DrainDriver();
  expect(machine.start('web-1', 1, expireParked(machine)).maintenance).toMatchObject({ draining: true, weight: 1 });
  expireParked(machine);
  expect(machine.start('web-1', 1).maintenance).toBeUndefined();
});

test('an instance that gets its drain back at the address of a parked restart has each holder once', () => {
  const machine = new DrainDriver(latestLevel);
  const leaseId = expireParked(machine);
  machine.start('web-4', 1);
  machine.set('web-4', { draining: true, force: true });
  machine.set('web-4', { ...ofRun('run'), force: true });
  expect(machine.start('web-1', 1, leaseId).maintenance?.holders).toEqual(['operator', 'restart']);
});

test('at level 10, they end with the expiry', () => {
  const machine = new DrainDriver(10);
  expect(machine.start('web-1', 1, expireParked(machine)).maintenance).toBeUndefined();
});

test('a service of a host agent gets them back without a lease id', () => {
  const machine = new DrainDriver();
  expireParked(machine, machine.host('boot').registration.id);
  expect(machine.host('boot').maintenance).toMatchObject({ draining: true, weight: 1 });
});

test('an operator of the environment can end the drain of an expired instance, and a restart cannot', () => {
  const machine = new DrainDriver();
  const leaseId = expireParked(machine);
  expect(machine.set('web-1', ofRun('run'))).toBe('service_not_found');
  expect(machine.set('web-1', endOf('run'))).toBe('service_not_found');
  expect(machine.set('web-1', { draining: false, within: ['staging'] })).toBe('forbidden');
  expect(machine.set('web-1', { draining: false })).toBe('accepted');
  expect(machine.start('web-1', 1, leaseId).maintenance).toEqual({ draining: false, weight: 1 });
});

test('the history records when the limit drops a drain', () => {
  const machine = new DrainDriver(11, { tombstoneMax: 1 });
  const leaseId = expireParked(machine);
  expireParked(machine, 'web-2');
  expect(machine.start('web-1', 1, leaseId).maintenance).toBeUndefined();
  expect(machine.state.clusterEvents().filter(({ type }) => type === 'drain_dropped')).toHaveLength(1);
});
