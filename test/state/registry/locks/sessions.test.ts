import { beforeEach, describe, expect, test } from 'vitest';
import { completeChecks } from '../../../../src/shared/replicated/checks/check-schemas.ts';
import type { CheckStatus } from '../../../../src/shared/replicated/checks/checks.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import { entry, hashOf, registration, throughSnapshot, ttl } from '../../../harness/machine-driver.ts';
import { LockDriver, lockStep } from './lock-driver.ts';

let machine: LockDriver;

beforeEach(() => {
  machine = new LockDriver();
});

const destroy = (id: string) => machine.apply({ type: 'destroy-session', id }).result;
const shown = (key: string) => {
  const found = machine.key(key);
  return found && [Buffer.from(found.value).toString(), found.session, found.lockIndex];
};

/** Applies a command, and calls `between` at each pause and at the end. */
function inSlices(command: Command, between: () => void): void {
  const { state } = machine;
  for (const _ of state.applying(state.appliedIndex + 1, entry('sliced', command, machine))) between();
  between();
}

test("locks on keys follow Consul's rules", () => {
  machine.createSession('s1');
  machine.createSession('s2');
  expect(machine.transact(lockStep('k', 'ended'))).toBe('invalid-session');
  expect(machine.transact(lockStep('k', 's1'), lockStep('k', 's1', 'again'))).toBe('applied');
  expect(machine.transact(lockStep('k', 's2'))).toBe('locked');
  expect(machine.transact(lockStep('k', 's2', '', 'unlock'))).toBe('not-holder');
  expect(shown('k')).toEqual(['again', 's1', 1]);
  machine.transact({ verb: 'set', key: 'k', value: Buffer.from('plain'), flags: '0' });
  expect(shown('k')).toEqual(['plain', 's1', 1]);
  const check = (key: string, session: string) => machine.transact({ verb: 'check-session', key, session });
  expect([check('k', 's1'), check('k', 's2'), check('x', 's1')]).toEqual(['applied', 'not-holder', 'missing']);
  machine.transact(lockStep('k', 's1', 'plain', 'unlock'));
  expect(shown('k')).toEqual(['plain', undefined, 1]);
  expect([check('k', ''), machine.transact(lockStep('k', '', '', 'unlock'))]).toEqual(['not-holder', 'not-holder']);
  machine.transact(lockStep('k', 's2'));
  expect(shown('k')).toEqual(['s2', 's2', 2]);
});

test('a session does not hold a key that was deleted, or whose transaction failed', () => {
  machine.createSession('s1');
  machine.transact(lockStep('kept', 's1'), lockStep('deleted', 's1'));
  machine.transact({ verb: 'delete-tree', key: 'del' });
  machine.transact(lockStep('undone', 's1'), { verb: 'delete', key: 'kept' }, { verb: 'get', key: 'missing' });
  expect([...machine.state.keys.heldBy('s1')]).toEqual(['kept']);
});

test.each([
  ['release', 15e9, 15_000, ['s1', undefined, 1]],
  ['delete', 3_600e9, 60_000, undefined],
] as const)(
  'the end of a session with %s frees its keys, and delays the next lock',
  (behavior, lockDelayNs, delayMs, left) => {
    machine.createSession('s1', { behavior, lockDelayNs });
    machine.createSession('s2');
    machine.transact(lockStep('k', 's1'));
    const before = machine.state.keys.index;
    machine.end(machine.state.sessions.find('s1')?.leaseId ?? 0);
    expect(machine.state.takeLockChanges()).toEqual([
      { type: 'session', id: 's1' },
      { type: 'key', key: 'k' },
    ]);
    expect(shown('k')).toEqual(left);
    expect(machine.state.keys.lastChangeOf({ key: 'k', isPrefix: false })).toBe(before + 1);
    expect(machine.state.sessions.index).toBe(before + 1);
    Object.assign(machine, { state: throughSnapshot(machine.state) });
    machine.openTerm(2, false);
    machine.pass(delayMs - 1);
    expect(machine.transact(lockStep('k', 's2'))).toBe('lock-delay');
    machine.pass(1);
    expect(machine.transact(lockStep('k', 's2'))).toBe('applied');
    expect(machine.state.keys.hasLockDelays).toBe(false);
  },
);

test('a session with delete removes only its own keys', () => {
  machine.createSession('s1', { behavior: 'delete', lockDelayNs: 0 });
  machine.createSession('s2');
  const keys = Array.from({ length: 300 }, (_, count) => `k/${count}`).sort();
  const isKept = (_: string, position: number) => position % 3 === 0;
  for (const [position, key] of keys.entries()) machine.transact(lockStep(key, isKept(key, position) ? 's2' : 's1'));
  destroy('s1');
  expect(machine.state.keys.select({ key: '', isPrefix: true }).map(({ key }) => key)).toEqual(keys.filter(isKept));
  expect(machine.state.keys.used).toEqual(throughSnapshot(machine.state).keys.used);
});

test('the quota refuses a session, and an ended session frees its memory', () => {
  machine.createSession('s1');
  const { bytes } = machine.state.sessions.used;
  expect(machine.createSession('s2', {}, bytes + 1)).toEqual({ type: 'session', outcome: 'full', limit: 'bytes' });
  expect([destroy('s1'), destroy('s1')]).toMatchObject([{ existed: true }, { existed: false }]);
  expect(machine.state.sessions.used).toEqual({ sessions: 0, bytes: 0 });
});

test('many keys are freed in slices that each raise the index, and in the same way after a snapshot', () => {
  machine.createSession('s1');
  for (let count = 1_000; count > 0; count--) machine.transact(lockStep(`k/${count}`, 's1'));
  const copy = throughSnapshot(machine.state);
  const indexOfAll = () => machine.state.keys.lastChangeOf({ key: 'k/', isPrefix: true });
  let [index, freed] = [indexOfAll(), 0];
  const command = { type: 'destroy-session', id: 's1' } as const;
  inSlices(command, () => {
    const { length } = machine.state.takeLockChanges().filter(({ type }) => type === 'key');
    expect(length).toBeLessThanOrEqual(64);
    expect(indexOfAll() > index).toBe(length > 0);
    [index, freed] = [indexOfAll(), freed + length];
  });
  expect(freed).toBe(1_000);
  copy.apply(copy.appliedIndex + 1, entry('sliced', command, machine));
  expect(hashOf(copy)).toBe(hashOf(machine.state));
});

describe('a session with a check', () => {
  const instance = { name: 'db', id: '1' };
  const checks = [{ ...instance, check: 'ttl', shownId: 'service:db' }];
  const register = (check: Parameters<typeof completeChecks>[0][number] = { type: 'ttl' }) => {
    const withCheck = { ...registration('db', '1'), checks: completeChecks([check], {}, ttl) };
    machine.apply({ type: 'register', registration: withCheck, validateDependencies: false });
    machine.pass(1_000);
  };
  const report = (status: CheckStatus) =>
    machine.apply({ type: 'set-check', ...instance, check: 'ttl', status, output: '' });

  test('is refused unless the check exists and has a result that is not critical', () => {
    expect(machine.createSession('s1', { checks })).toMatchObject({ outcome: 'missing-check', position: 0 });
    register();
    report('critical');
    expect(machine.createSession('s1', { checks })).toMatchObject({ outcome: 'critical-check' });
    machine.deregister('db', '1');
    register({ id: 'ttl', type: 'tcp', target: 'h:1' });
    expect(machine.createSession('s1', { checks })).toMatchObject({ outcome: 'critical-check' });
  });

  test.each([
    ['ends when the check becomes critical', () => report('critical'), undefined],
    [
      'ends when the heartbeats stop',
      () => machine.expire(machine.state.catalog.leaseIdOf('db', '1') ?? 0, 'unhealthy'),
      undefined,
    ],
    ['ends when the instance leaves', () => machine.deregister('db', '1'), undefined],
    ['ends when the instance registers without the check', () => machine.register('db', '1'), undefined],
    ['stays after a warning', () => report('warning'), 's1'],
    ['stays when the instance registers again', () => register(), 's1'],
    ['stays after a cold start', () => machine.openTerm(2, true), 's1'],
  ])('%s', (_, change, holder) => {
    register();
    machine.createSession('s1', { checks });
    machine.transact(lockStep('k', 's1'));
    change();
    expect([machine.state.sessions.find('s1')?.session.id, machine.key('k')?.session]).toEqual([holder, holder]);
  });

  test('ends in a slice of its own when many sessions share the check', () => {
    register();
    for (let count = 0; count < 100; count++) machine.createSession(`s${count}`, { checks });
    inSlices({ type: 'deregister', ...instance, leaseId: null }, () => {
      expect(machine.state.takeLockChanges().length).toBeLessThanOrEqual(1);
    });
    expect(machine.state.sessions.all()).toEqual([]);
  });
});
