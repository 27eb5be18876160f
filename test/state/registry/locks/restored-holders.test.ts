import { expect, test } from 'vitest';
import { latestLevel } from '../../../../src/shared/replicated/feature-levels.ts';
import { captureOf, type MachineDriver, stateOf, throughSnapshot } from '../../../harness/machine-driver.ts';
import { Candidates } from './candidates.ts';
import { LockDriver, lockStep } from './lock-driver.ts';

function newMachine(): LockDriver {
  const machine = new LockDriver();
  machine.apply({ type: 'raise-level', featureLevel: latestLevel }, '');
  return machine;
}

function restore(machine: MachineDriver): void {
  const capture = captureOf(machine.state);
  Object.assign(machine, { state: stateOf({ ...capture, header: { ...capture.header, term: 0 } }) });
  machine.openTerm(1, true);
  Object.assign(machine, { state: throughSnapshot(machine.state) });
}

/** Lets time pass, and ends the leases whose time is over, as the leader does. */
function wait(machine: MachineDriver, seconds: number): void {
  machine.pass(seconds * 1_000);
  machine.apply({ type: 'advance-clock' }, '');
  const { term, leaseMs } = machine.state.position;
  const items = [...machine.state.bareLeases.all()]
    .filter(({ renewedAtMs, lifeMs }) => lifeMs !== null && renewedAtMs + lifeMs <= leaseMs)
    .map(({ leaseId, renewedIndex }) => ({ leaseId, heartbeatIndex: renewedIndex, to: 'removed' as const }));
  machine.apply({ type: 'expire', term, items }, '');
}

const longTtl = { ttl: { heartbeat_interval: 30, unhealthy_after: 120, remove_after: 600 } };

test('a lock with a short ttl, and a lock that nobody held, are granted 30 s after a restore', () => {
  const machine = newMachine();
  machine.claim('old', { ttl: 30 });
  machine.claim('slow', { name: 'unrelated', ttl: 600 });
  restore(machine);
  machine.claim('new', { ttl: 600 });
  machine.createSession('s', { lifeMs: null });
  wait(machine, 30);
  expect(machine.claimOf('new')?.state).toBe('held');
  expect(machine.transact(lockStep('k', 's'))).toBe('applied');
});

test('a holder blocks its lock for its whole ttl, even through a second restore, and cannot renew it', () => {
  const machine = newMachine();
  machine.claim('old', { ttl: 90 });
  wait(machine, 60);
  restore(machine);
  restore(machine);
  machine.claim('new', { ttl: 600 });
  wait(machine, 89);
  expect(machine.claim('old', { ttl: 90 })).toMatchObject({ claim: { state: 'revoked' } });
  expect(machine.claimOf('new')?.state).toBe('waiting');
  wait(machine, 1);
  expect(machine.claimOf('new')?.state).toBe('held');
});

test('a waiting claim blocks the lock too, because it may have got it after the backup', () => {
  const machine = newMachine();
  machine.claim('old');
  machine.claim('waiter', { ttl: 90 });
  restore(machine);
  expect(machine.claimOf('waiter')).toBeUndefined();
  machine.claim('new', { ttl: 600 });
  wait(machine, 89);
  expect(machine.claimOf('new')?.state).toBe('waiting');
  wait(machine, 1);
  expect(machine.claimOf('new')?.state).toBe('held');
});

test.each([
  ['the release by the holder', (machine: LockDriver) => machine.release('old')],
  ['a revocation', (machine: LockDriver) => machine.apply({ type: 'revoke-lock', name: 'report' })],
])('%s ends the wait for a holder, but not the first 30 s', (_, end) => {
  const machine = newMachine();
  machine.claim('old', { ttl: 3_600 });
  restore(machine);
  machine.claim('new', { ttl: 600 });
  end(machine);
  expect(machine.claimOf('new')?.state).toBe('waiting');
  wait(machine, 30);
  expect(machine.claimOf('new')?.state).toBe('held');
});

test("a session's keys wait for its TTL and its lock delay, unless they are deleted", () => {
  const machine = newMachine();
  machine.createSession('old', { lifeMs: 2 * 100_000, lockDelayNs: 15e9 });
  machine.transact(lockStep('k', 'old'), lockStep('broken', 'old'));
  restore(machine);
  machine.createSession('new', { lifeMs: null });
  wait(machine, 114);
  machine.transact({ verb: 'delete', key: 'broken' });
  expect(['k', 'broken'].map((key) => machine.transact(lockStep(key, 'new')))).toEqual(['lock-delay', 'applied']);
  wait(machine, 1);
  expect(machine.transact(lockStep('k', 'new'))).toBe('applied');
});

function restoredCandidates(): { machine: Candidates; token: number } {
  const machine = new Candidates(longTtl);
  const token = machine.tokenOf('a');
  wait(machine, 20);
  restore(machine);
  machine.heartbeat(machine.of('b').leaseId);
  wait(machine, 119);
  expect(machine.leaders).toEqual([]);
  return { machine, token };
}

test('a leader blocks its election for its unhealthy_after', () => {
  const { machine } = restoredCandidates();
  wait(machine, 1);
  expect(machine.leaders).toEqual(['b']);
});

test('the wait for a leader ends when it confirms that it has stopped, or with a revocation', () => {
  const confirmed = restoredCandidates();
  confirmed.machine.resign('a', confirmed.token);
  const revoked = restoredCandidates();
  revoked.machine.apply({ type: 'revoke-lock', name: 'billing' });
  expect([confirmed.machine.leaders, revoked.machine.leaders]).toEqual([['b'], ['b']]);
});
