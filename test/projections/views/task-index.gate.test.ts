import { expect, test } from 'vitest';
import { TaskIndex } from '../../../src/projections/views/task-index.ts';
import { inOneGo } from '../../../src/shared/base/slices.ts';
import { MachineDriver, registration } from '../../harness/machine-driver.ts';
import labelled from './tasks.json' with { type: 'json' };

function start(maxBytes = Number.POSITIVE_INFINITY) {
  const machine = new MachineDriver();
  machine.openTerm(1, false);
  const index = new TaskIndex(maxBytes);
  const find = (task: string, filter = {}) => {
    inOneGo(index.updating(machine.state.catalog, 0));
    return inOneGo(index.finding(machine.state.catalog, { task, limit: 3, ...filter })).map(
      (each) => each.registration.id,
    );
  };
  return { machine, find };
}

test('has the right service among the first three for 85 % of the model-labelled tasks', () => {
  const { machine, find } = start();
  for (const { name, ...metadata } of labelled.services) machine.register(name, name, metadata);
  const found = labelled.tasks.filter(({ task, service }) => find(task).includes(service));
  expect(found.length / labelled.tasks.length).toBeGreaterThanOrEqual(0.85);
});

test('follows changes of the text and of the status', () => {
  const { machine, find } = start();
  machine.register('one', 'x', { description: 'Sends mail' });
  expect(find('mail')).toEqual(['x']);
  const { lease_id } = machine.register('one', 'x', { tools: ['resizeImage'] });
  expect([find('mail'), find('photos')]).toEqual([[], ['x']]);
  machine.expire(lease_id, 'unhealthy');
  expect(find('photos')).toEqual([]);
  machine.heartbeat(lease_id);
  expect(find('photos')).toEqual(['x']);
});

test('returns an instance of the version that has the tool', () => {
  const { machine, find } = start();
  machine.register('shop', 'first');
  const newer = { ...registration('shop', 'second', { tools: ['refund'] }), version: '2.0.0' };
  machine.apply({ type: 'register', registration: newer, validateDependencies: false });
  expect([find('refund'), find('refund', { version: '^1' }), find('shop').length]).toEqual([['second'], [], 1]);
});

test('prefers an instance that is not draining, then production, then the highest version', () => {
  const { machine, find } = start();
  machine.register('shop', 'a-staging', { environment: 'staging', tools: ['refund'] });
  machine.register('shop', 'b-old');
  machine.apply({
    type: 'register',
    registration: { ...registration('shop', 'c-new'), version: '2.0.0' },
    validateDependencies: false,
  });
  expect(find('refund')).toEqual(['a-staging']);
  for (const id of ['c-new', 'b-old', 'a-staging']) {
    expect(find('shop')).toEqual([id]);
    machine.apply({ type: 'set-maintenance', name: 'shop', id, draining: true });
  }
});

test('returns a pre-release only if no stable version matches', () => {
  const { machine, find } = start();
  for (const [id, version] of Object.entries({ stable: '1.0.0+build-7', candidate: '2.0.0-rc.1' })) {
    const withVersion = { ...registration('shop', id), version };
    machine.apply({ type: 'register', registration: withVersion, validateDependencies: false });
  }
  expect([find('shop'), find('shop', { version: '2.0.0-rc.1' })]).toEqual([['stable'], ['candidate']]);
});

test('finds a service by its examples, and skips examples that are not text', () => {
  const { machine, find } = start();
  machine.register('one', 'x', { examples: ['Where is my parcel?', { text: 'zebra' }, null] });
  expect([find('parcel'), find('zebra object')]).toEqual([['x'], []]);
});

test('finds words of other languages', () => {
  const { machine, find } = start();
  machine.register('one', 'x', { description: 'Überweisungen, 发送邮件' });
  expect([find('uberweisungen'), find('邮件'), find('the ?')]).toEqual([['x'], ['x'], []]);
});

test('indexes only names while its memory is full', () => {
  const { machine, find } = start(1);
  machine.register('first', 'x', { description: 'mail' });
  machine.register('second', 'y', { description: 'mail' });
  expect([find('mail'), find('second')]).toEqual([['x'], ['y']]);
  machine.deregister('first', 'x');
  machine.register('second', 'y', { description: 'mail' });
  expect(find('mail')).toEqual(['y']);
});
