import { expect, test } from 'vitest';
import { levelFor } from '../../../../src/shared/replicated/feature-levels.ts';
import { maxSessions } from '../../../../src/shared/replicated/keys/sessions.ts';
import { LostLocks, maxLostLockBytes } from '../../../../src/state/registry/locks/lost-locks.ts';
import { hashOf, throughSnapshot } from '../../../harness/machine-driver.ts';
import { LockDriver, lockStep } from './lock-driver.ts';

const lossOf = (n: number, length: number) => ({ node: `${n}`.padEnd(length, 'x'), atLeaseMs: 1, atWallMs: 1 });

test('the limit in bytes has room for all nodes with usual names, even if they lose several locks', () => {
  const lost = new LostLocks();
  for (let n = 0; n < maxSessions + 100; n++) lost.add(lossOf(n % maxSessions, 100), maxLostLockBytes);
  expect(lost.size).toBe(maxSessions);
});

test.each([
  [levelFor.lostLockByteLimit - 1, false],
  [levelFor.lostLockByteLimit, true],
])('at feature level %i, the oldest losses of nodes with long names are forgotten: %s', (featureLevel, isLimited) => {
  const machine = new LockDriver();
  machine.apply({ type: 'open-term', term: 2, coldStart: false, featureLevel }, '');
  // These losses stand for a snapshot from before the limit.
  const lost = machine.state.sessions.lostLocks as LostLocks;
  for (let n = 0; n < 8_000; n++) lost.add(lossOf(n, 1_024));
  expect(hashOf(throughSnapshot(machine.state))).toBe(hashOf(machine.state));

  machine.createSession('s1', { node: 'latest' });
  machine.transact(lockStep('k', 's1'));
  machine.apply({ type: 'destroy-session', id: 's1' });
  const nodes = lost.all().map(({ node }) => node);
  expect([nodes.at(-1), nodes.includes(lossOf(0, 1_024).node)]).toEqual(['latest', !isLimited]);
  expect(2 * nodes.join('').length <= maxLostLockBytes).toBe(isLimited);
  expect(nodes.length).toBeGreaterThan(7_000);
});
