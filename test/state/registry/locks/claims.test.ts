import { beforeEach, expect, test } from 'vitest';
import { emptyState } from '../../../../src/projections/roster/projected-state.ts';
import { maxClaims, maxClaimsPerLock } from '../../../../src/shared/replicated/locks/locks.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import { decodeClientCommand, encodeCommand } from '../../../../src/state/registry/commands.ts';
import { bytesOf, captureOf, decodeCapture, entry, MachineDriver, stateOf } from '../../../harness/machine-driver.ts';
import { claimCommand, claimIdOf, sessionRequest } from './lock-commands.ts';
import { LockDriver, lockStep } from './lock-driver.ts';

let machine: LockDriver;

beforeEach(() => {
  machine = new LockDriver();
});

const tokenOf = (owner: string): number => machine.claimOf(owner)?.fencing_token ?? Number.NaN;

test('claims get the lock in the order of their arrival, with growing tokens and without a revision', () => {
  const { revision } = machine.state.position;
  for (const owner of ['a', 'b', 'c', 'd']) machine.claim(owner);
  expect(machine.claimOf('d')).toEqual({ name: 'report', state: 'waiting', ahead: 3, holder: 'a', ttl: 15 });
  const first = tokenOf('a');
  machine.release('b');
  expect(machine.state.claims.lock({ name: 'report' })).toMatchObject({ waiting: 2, next: ['c', 'd'] });
  expect(machine.release('a')).toEqual({ type: 'lease-ended', existed: true });
  const second = tokenOf('c');
  expect(second).toBeGreaterThan(first);
  machine.end(machine.leaseIdOf('c'));
  expect(machine.state.takeLockChanges()).toMatchObject(['c', 'd'].map((owner) => ({ claimId: claimIdOf(owner) })));
  expect(tokenOf('d')).toBeGreaterThan(second);
  machine.release('d');
  expect(machine.release('d')).toEqual({ type: 'lease-ended', existed: false });
  expect(machine.state.claims.used).toEqual({ locks: 0, claims: 0, bytes: 0 });
  expect(machine.state.position.revision).toBe(revision);
});

test('a claim that does not queue is refused, and each environment has its own lock', () => {
  machine.claim('a');
  expect(machine.claim('b', { queue: false })).toMatchObject({ claim: { state: 'refused', holder: 'a' } });
  expect(machine.claimOf('b')).toBeUndefined();
  expect(machine.claim('b', { queue: false, environment: 'staging' })).toMatchObject({ claim: { state: 'held' } });
  expect(machine.claim('b')).toMatchObject({ outcome: 'other-environment' });
});

test.each([
  ['a heartbeat', () => machine.heartbeat(machine.leaseIdOf('a'))],
  ['a repeated claim', () => machine.claim('a')],
  ['a cold start', () => machine.openTerm(2, true)],
])('%s makes an earlier expiry void, and keeps the token', (_, renew) => {
  machine.claim('a');
  const [token, decidedAt] = [tokenOf('a'), machine.state.appliedIndex];
  renew();
  machine.end(machine.leaseIdOf('a'), decidedAt);
  expect(tokenOf('a')).toBe(token);
});

test('a revoked claim cannot be renewed, and keeps the lock from the next claim until it ends', () => {
  expect(machine.apply({ type: 'revoke-lock', name: 'report' }).result).toEqual({ type: 'revoked', lock: null });
  machine.claim('a');
  const renewedIndex = machine.state.appliedIndex;
  machine.claim('b');
  const { result } = machine.apply({ type: 'revoke-lock', name: 'report' });
  expect(result).toMatchObject({ lock: { holder: { owner: 'a', revoked: true }, waiting: 1 } });
  expect(machine.heartbeat(machine.leaseIdOf('a'))).toMatchObject({ leases: [null] });
  machine.claim('a');
  expect(machine.claimOf('a')).toEqual({ name: 'report', state: 'revoked', ahead: 0, holder: 'a', ttl: 15 });
  expect(machine.claimOf('b')?.state).toBe('waiting');
  machine.end(machine.leaseIdOf('a'), renewedIndex);
  expect(machine.claimOf('b')?.state).toBe('held');
});

test('a late copy of a claim does not bring it back after its release', () => {
  machine.apply(claimCommand('a'), 'once');
  machine.release('a');
  machine.apply(claimCommand('a'), 'once');
  expect(machine.claimOf('a')).toBeUndefined();
});

test('each quota refuses new claims, but no renewal', () => {
  expect(machine.claim('a', { maxBytes: 100 })).toMatchObject({ outcome: 'full', limit: 'bytes' });
  for (let count = 0; count < maxClaimsPerLock; count++) machine.claim(`o${count}`);
  expect(machine.claim('a')).toMatchObject({ outcome: 'full', limit: 'queue' });
  const stamp = { wallMs: machine.wallMs, leaseMs: machine.leaseMs };
  for (let count = maxClaimsPerLock; count < maxClaims; count++) {
    const command = claimCommand('a', { name: `lock-${count}` });
    machine.state.apply(machine.state.appliedIndex + 1, { requestId: null, stamp, command });
  }
  expect(machine.claim('a', { name: 'other' })).toMatchObject({ outcome: 'full', limit: 'count' });
  expect(machine.claim('o0', { maxBytes: 100 })).toMatchObject({ claim: { state: 'held' } });
});

test('pages of locks are sorted by name and environment', () => {
  machine.claim('a', { name: 'b-1' });
  machine.claim('b', { name: 'b', environment: 'staging' });
  machine.claim('c', { name: 'b' });
  machine.claim('d', { name: 'a', environment: 'staging' });
  const owners = (...query: Parameters<typeof machine.state.claims.page>) => {
    const { locks, total, hasMore } = machine.state.claims.page(...query);
    return [locks.map(({ holder }) => holder?.owner).join(''), total, hasMore];
  };
  expect(owners({}, 2)).toEqual(['dc', 4, true]);
  expect(owners({}, 2, { name: 'b' })).toEqual(['ba', 4, false]);
  expect(owners({ name: 'b' }, 9)).toEqual(['cb', 2, false]);
  expect(owners({ environment: 'staging' }, 9)).toEqual(['db', 2, false]);
});

test('a restore ends all claims and sessions, and grants nothing until its pause ends', () => {
  machine.claim('a');
  machine.claim('b');
  machine.createSession('s1', { lockDelayNs: 0 });
  machine.transact(lockStep('k', 's1'));
  const restore = () => {
    const capture = captureOf(machine.state);
    Object.assign(machine, { state: stateOf({ ...capture, header: { ...capture.header, term: 0 } }) });
    machine.openTerm(1, true);
  };
  const oldToken = tokenOf('a');
  restore();
  // The second backup was saved during the pause.
  restore();
  const [pause, ...others] = machine.state.bareLeases.all();
  expect([pause, others]).toMatchObject([{ kind: 'pause', lifeMs: 30_000 }, []]);
  expect(machine.key('k')?.session).toBeUndefined();
  expect(machine.heartbeat(pause?.leaseId ?? 0)).toMatchObject({ leases: [null] });
  expect(machine.claim('c', { queue: false })).toMatchObject({ claim: { state: 'refused' } });
  expect(machine.claim('c')).toMatchObject({ claim: { state: 'waiting', ahead: 0 } });
  machine.createSession('s2');
  expect(['s1', 's2'].map((id) => machine.transact(lockStep('k', id)))).toEqual(['invalid-session', 'lock-delay']);
  machine.end(pause?.leaseId ?? 0);
  expect(tokenOf('c')).toBeGreaterThan(oldToken);
  expect(machine.transact(lockStep('k', 's2'))).toBe('applied');
});

test('claims and sessions have no effect below their feature level', () => {
  const old = new MachineDriver();
  old.openTerm(1, false);
  old.apply(claimCommand('a'));
  old.apply({ type: 'create-session', session: sessionRequest('s1'), maxBytes: 1e6 });
  expect(old.state.bareLeases.size).toBe(0);
  const restored = emptyState();
  restored.skip(1);
  restored.apply(2, entry('', { type: 'open-term', term: 1, coldStart: true, featureLevel: 8 }, old));
  expect(restored.isGrantingPaused).toBe(false);
});

test.each<Command>([
  claimCommand('a', { name: 'a b' }),
  claimCommand('a', { claimId: 'short' }),
  claimCommand('a', { ttl: 1 }),
  claimCommand('a', { owner: 'x'.repeat(401) }),
  claimCommand('a', { environment: 'moon' as 'staging' }),
  { type: 'create-session', session: sessionRequest('s', { name: 'x'.repeat(1_025) }), maxBytes: 1 },
  { type: 'create-session', session: sessionRequest('s', { behavior: 'keep' as 'delete' }), maxBytes: 1 },
])('the leader refuses invalid command %#', (command) => {
  expect(() => decodeClientCommand('r', encodeCommand('r', command))).toThrow();
});

test.each([
  ['"kind":"claim"', '"kind":"other"'],
  ['"owner":"b"', '"owner":"b","grant":{"token":1,"sinceMs":1}'],
  [claimIdOf('b'), claimIdOf('a')],
  ['"lifeMs":15000', '"lifeMs":"long"'],
])('a snapshot with %s changed to %s is refused, without showing an id', (from, to) => {
  machine.claim('a');
  machine.claim('b');
  const damaged = Buffer.from(bytesOf(captureOf(machine.state)).toString().replace(from, to));
  expect(() => stateOf(decodeCapture(damaged))).toThrow(/^The snapshot is damaged: [^_]*$/);
});
