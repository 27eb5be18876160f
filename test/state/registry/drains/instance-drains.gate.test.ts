import { expect, test } from 'vitest';
import { registration } from '../../../harness/machine-driver.ts';
import { DrainDriver, endOf, ofRun } from './drain-driver.ts';

test.each(['deregistered', 'killed'])('a new id at the address of a %s instance takes over its restart', (how) => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('run'));
  if (how === 'deregistered') machine.deregister('web', 'web-1');
  machine.start('crashes', 1);
  machine.start('works', 1);
  expect(machine.set('web-2', ofRun('next'))).toContain('only web-3 would remain');
  expect(machine.set('web-1', { ...endOf('run'), within: ['staging'] })).toBe('forbidden');
  expect(machine.set('web-1', endOf('run'))).toBe('accepted');
  expect([machine.drains('crashes'), machine.drains('works')]).toEqual([true, false]);
  expect(machine.set('web-1', ofRun('again'))).toBe('service_not_found');
  machine.expire(machine.web('crashes').leaseId, 'removed');
  expect(machine.state.drainedTombstones('web')).toEqual([]);
});

test('a new id at another address gets no drain', () => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('run'));
  expect(machine.start('web-4', 4).maintenance).toBeUndefined();
});

test('a restart without a run keeps its drain, because its caller would not end the drain of a successor', () => {
  const machine = new DrainDriver();
  machine.set('web-1', { draining: true, restart: true });
  expect(machine.start('new', 1).maintenance).toBeUndefined();
});

test('an instance that only shares its address gets traffic again after the restart', () => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('run'));
  machine.start('twin', 1);
  machine.heartbeat(machine.web('web-1').leaseId);
  expect(machine.drains('web-1')).toBe(true);
  machine.set('twin', endOf('run'));
  machine.heartbeat(machine.web('web-1').leaseId);
  expect(machine.drains('web-1')).toBe(false);
});

test.each(['listed', 'deregistered'])('a %s instance keeps its drain when a peer at its address registers', (state) => {
  const machine = new DrainDriver();
  machine.start('web-2', 1);
  machine.heartbeat(machine.web('web-1').leaseId);
  machine.set('web-1', ofRun('run'));
  if (state === 'deregistered') machine.deregister('web', 'web-1');
  machine.deregister('web', 'web-2');
  expect(machine.start('web-2', 1).maintenance).toBeUndefined();
  expect(machine.start('web-1', 1).maintenance?.draining).toBe(true);
});

test.each([
  ['older', 'newer'],
  ['newer', 'older'],
])('the %s of two probed instances at one address keeps its drain', (own, peer) => {
  const machine = new DrainDriver();
  for (const id of ['older', 'newer']) machine.startProbed(id, 7);
  machine.set(own, ofRun('run'));
  for (const id of [own, peer]) machine.deregister('web', id);
  for (const id of [peer, own]) machine.startProbed(id, 7);
  expect([machine.drains(own), machine.drains(peer)]).toEqual([true, false]);
});

test('a probed instance that its successor has replaced is no peer in the next restart', () => {
  const machine = new DrainDriver();
  machine.startProbed('life-0', 7);
  for (const life of [1, 2]) {
    machine.set(`life-${life - 1}`, ofRun(`run-${life}`));
    expect(machine.startProbed(`life-${life}`, 7).maintenance?.draining).toBe(true);
    machine.set(`life-${life}`, endOf(`run-${life}`));
  }
});

test('a caller from another environment cannot register a removed id that has a drain', () => {
  const machine = new DrainDriver();
  machine.set('web-1', ofRun('run'));
  machine.deregister('web', 'web-1');
  const staged = registration('web', 'web-1', { environment: 'staging' });
  const { result } = machine.apply({
    type: 'register',
    registration: staged,
    validateDependencies: false,
    within: ['staging'],
  });
  expect(result).toMatchObject({ code: 'forbidden' });
  expect(machine.start('web-1', 1).maintenance?.draining).toBe(true);
});

test('a probed peer that was drained when the restart began does not inherit the drain of the restart', () => {
  const machine = new DrainDriver();
  for (const id of ['own', 'peer']) machine.startProbed(id, 7);
  machine.set('peer', { draining: true });
  machine.set('own', ofRun('run'));
  machine.deregister('web', 'peer');
  expect(machine.startProbed('peer', 7).maintenance).toBeUndefined();
});
