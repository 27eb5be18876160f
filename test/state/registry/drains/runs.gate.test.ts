import { expect, test } from 'vitest';
import { isRestartOverdue } from '../../../../src/shared/model/drains/drained-instance.ts';
import { DrainDriver, endOf, ofRun } from './drain-driver.ts';

const busy = /^Another run has been restarting web-1 since 2023-/;

test.each(['listed', 'deregistered'])('a second run waits until the first has died, for a %s instance', (state) => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('first'));
  if (state === 'deregistered') machine.deregister('web', 'web-1');
  const { revision } = machine.state.position;
  machine.pass(29_000);
  machine.set('web-1', ofRun('first', { step: 'renew' }));
  expect(machine.state.position.revision).toBe(revision);
  machine.pass(29_000);
  expect(machine.set('web-1', ofRun('second'))).toMatch(busy);
  expect(machine.set('web-1', { draining: false, restart: true })).toMatch(busy);
  machine.pass(1_000);
  expect(machine.set('web-1', ofRun('second'))).toBe('accepted');
  machine.set('web-1', ofRun('second', { step: 'abandon' }));
  expect(machine.set('web-1', endOf('first'))).toMatch(busy);
  machine.start('web-1', 1);
  expect(machine.drains('web-1')).toBe(true);
  machine.set('web-1', endOf('second'));
  expect(machine.drains('web-1')).toBe(false);
});

test('a cancelled run ends the drain that it began, but not the drain of a failed restart', () => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('first'));
  machine.set('web-1', ofRun('first', { step: 'cancel' }));
  expect(machine.drains('web-1')).toBe(false);
  machine.set('web-1', ofRun('failed'));
  machine.set('web-1', ofRun('failed', { step: 'abandon' }));
  expect(machine.set('web-1', ofRun('repair'))).toBe('accepted');
  machine.set('web-1', ofRun('repair', { step: 'cancel' }));
  expect(machine.drains('web-1')).toBe(true);
  expect(machine.set('web-1', ofRun('next'))).toBe('accepted');
});

test('a renewal does not bring back a drain that an operator has undone', () => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('first'));
  machine.set('web-1', { draining: false });
  machine.set('web-1', ofRun('first', { step: 'renew' }));
  expect(machine.web('web-1').maintenance).toBeUndefined();
});

test('a restart is overdue at its own deadline, however old the drain is', () => {
  const machine = new DrainDriver();
  machine.set('web-1', { draining: true });
  machine.pass(86_400_000);
  machine.set('web-1', ofRun('first', { due_in: 3_600 }));
  const { maintenance } = machine.web('web-1');
  expect(isRestartOverdue(maintenance, machine.wallMs + 3_599_000)).toBe(false);
  expect(isRestartOverdue(maintenance, machine.wallMs + 3_600_000)).toBe(true);
});

test('a second run of a node waits too', () => {
  const machine = new DrainDriver();
  machine.host('boot', 'node');
  machine.setNode(ofRun('first'));
  expect(machine.setNode(ofRun('second'))).toMatch(/^Another run has been restarting node h1 since/);
  expect(machine.setNode({ ...ofRun('second'), force: true })).toBe('accepted');
});

const tooFew = /^web needs 2 instances that are up, and only web-3 would remain/;

/** The run that has drained web-1 has fallen silent, and the service can no longer spare that instance. */
function afterSilentRun(): DrainDriver {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('silent'));
  machine.deregister('web', 'web-2');
  machine.pass(30_000);
  return machine;
}

test('a run that takes over from a silent run waits for the minimum, each time that it asks', () => {
  const machine = afterSilentRun();
  expect(machine.set('web-1', ofRun('second'))).toMatch(tooFew);
  machine.start('web-2', 2);
  expect(machine.set('web-1', ofRun('second'))).toBe('accepted');
  machine.deregister('web', 'web-2');
  expect(machine.set('web-1', ofRun('second'))).toMatch(tooFew);
  machine.set('web-1', ofRun('second', { step: 'cancel' }));
  expect(machine.set('web-1', ofRun('third'))).toMatch(tooFew);
  expect(machine.set('web-1', { ...ofRun('third'), force: true })).toBe('accepted');
});

test.each(['unhealthy', 'removed'] as const)('a silent run leaves an instance that is %s a minute to recover', (to) => {
  const machine = afterSilentRun();
  if (to === 'removed') machine.deregister('web', 'web-1');
  else machine.expire(machine.web('web-1').leaseId, to);
  expect(machine.set('web-1', ofRun('second'))).toMatch(/web-1 has been down for less than a minute/);
  machine.pass(60_000);
  expect(machine.set('web-1', ofRun('second'))).toBe('accepted');
});

test.each([
  ['a failed restart', ofRun('silent', { step: 'abandon' })],
  ['the drain of an operator', { draining: true }],
])('after %s, a repair does not wait for the minimum, even if another repair has died', (_title, update) => {
  const machine = afterSilentRun();
  machine.set('web-1', update);
  expect(machine.set('web-1', ofRun('second'))).toBe('accepted');
  machine.pass(30_000);
  expect(machine.set('web-1', ofRun('third'))).toBe('accepted');
});

test('the silent run of a node gives no turn to a restart of the node or of its instance', () => {
  const machine = new DrainDriver();
  machine.host('boot', 'node');
  const { id } = machine.host('boot').registration;
  machine.setNode(ofRun('silent'));
  for (const other of ['web-1', 'web-2']) machine.deregister('web', other);
  machine.pass(30_000);
  expect(machine.setNode(ofRun('second'))).toMatch(tooFew);
  expect(machine.set(id, ofRun('third'))).toMatch(tooFew);
});

test('an instance that a silent run has drained makes no room for a new drain', () => {
  const machine = afterSilentRun();
  machine.start('web-2', 2);
  expect(machine.set('web-2', ofRun('other'))).toMatch(tooFew);
});
