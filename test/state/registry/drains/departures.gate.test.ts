import { expect, test } from 'vitest';
import { DrainDriver, ofRun } from './drain-driver.ts';

const plain = { draining: true };
const recent = 'web on h1 has been down for less than a minute';

/** Two processes serve, which is the minimum: web-3, and the instance of the node. */
function atMinimum(featureLevel?: number) {
  const machine = new DrainDriver(featureLevel);
  for (const id of ['web-1', 'web-2']) machine.deregister('web', id);
  machine.host('boot', 'node');
  const { id } = machine.host('boot').registration;
  machine.pass(100_000);
  return { machine, id, leave: () => machine.deregister('web', id) };
}

test.each([
  ['reboot', ofRun('reboot')],
  ['plain drain', plain],
])('a waiting %s of a node leaves two processes in use after a container is replaced', (_title, request) => {
  const { machine, id, leave } = atMinimum();
  leave();
  machine.setNode(request);
  machine.host('boot', 'web', { status: 'critical' });
  machine.setNode(request);
  machine.apply({ type: 'set-check', name: 'web', id, check: 'http', status: 'passing', output: '' });
  expect([id, 'web-3'].filter((each) => !machine.drains(each))).toHaveLength(2);
});

test('a node waits a minute for a needed instance that has left', () => {
  const { machine, leave } = atMinimum();
  leave();
  machine.pass(59_000);
  expect(machine.setNode(plain)).toContain(recent);
  machine.pass(1_000);
  expect(machine.setNode(plain)).toBe('accepted');
});

test('a crash loop delays its node for only a minute', () => {
  const { machine, leave } = atMinimum();
  const turns = [0, 20, 40, 60].filter(() => {
    leave();
    const result = machine.setNode(ofRun('reboot'));
    machine.pass(18_000);
    machine.host('boot');
    machine.pass(2_000);
    return result === 'accepted';
  });
  expect(turns).toEqual([60]);
});

test('a node does not wait with a spare instance, with force, while it drains, or at level 10', () => {
  const [spare, forced, old] = [atMinimum(), atMinimum(), atMinimum(10)];
  for (const { leave } of [spare, forced, old]) leave();
  spare.machine.start('web-1', 1);
  expect(spare.machine.setNode(plain)).toBe('accepted');
  expect(forced.machine.setNode({ ...plain, force: true })).toBe('accepted');
  expect(forced.machine.setNode(ofRun('reboot'))).toBe('accepted');
  expect(old.machine.setNode(plain)).toBe('accepted');
});

test('an agent that has left during its maintenance can resume that maintenance', () => {
  const { machine, id, leave } = atMinimum();
  const maintenance = { ...plain, holder: 'maintenance', reason: 'disk' };
  machine.set(id, { ...maintenance, force: true });
  leave();
  expect(machine.setNode(maintenance)).toBe('accepted');
});
