/** Scenarios with many locks, claims, sessions or keys. */

import { expect } from 'vitest';
import type { KeyOperation } from '../../../../src/shared/replicated/keys/keys.ts';
import type { SessionRequest } from '../../../../src/shared/replicated/keys/sessions.ts';
import { maxClaimsPerLock } from '../../../../src/shared/replicated/locks/locks.ts';
import type { Command } from '../../../../src/shared/replicated/machine.ts';
import { agentCheckId } from '../../../../src/shared/replicated/nodes/nodes.ts';
import { claimCommand, claimIdOf, sessionRequest } from '../locks/lock-commands.ts';
import { expire, native, nextTerm, nodeOf, register, registerAll } from './instances.ts';
import { type Growth, type Meter, type Scenario, times } from './meter.ts';

const [done, ended, applied] = [{ outcome: 'done' }, { existed: true }, { outcome: 'applied' }];

function createSession(id: string, changes: Partial<SessionRequest> = {}): Command {
  return { type: 'create-session', session: sessionRequest(id, { lockDelayNs: 1e9, ...changes }), maxBytes: 1e9 };
}

function transact(operation: KeyOperation): Command {
  return { type: 'transact-keys', operations: [operation], quota: { keys: 1e6, bytes: 1e9 } };
}

const content = { value: Buffer.from('value'), flags: '0' };
const setKey = (key: string): Command => transact({ verb: 'set', key, ...content });
const lockKey = (key: string, session: string): Command => transact({ verb: 'lock', key, session, ...content });

function expireLeases(meter: Meter, leases = [...meter.state.bareLeases.all()]): Command {
  const items = leases.map(({ leaseId, renewedIndex }) => ({ leaseId, heartbeatIndex: renewedIndex }));
  return { type: 'expire', term: meter.state.position.term, items: items.map((each) => ({ ...each, to: 'removed' })) };
}

/** Measures the entries that renew and end all claims and sessions. */
function batchesOfLeases(meter: Meter): void {
  const leaseIds = Array.from(meter.state.bareLeases.all(), ({ leaseId }) => leaseId);
  const leases = leaseIds.map(() => ({ status: 'up' }));
  meter.linear('the renewal of all', { type: 'heartbeats', leaseIds }, { leases });
  meter.linear('a cold start', nextTerm(meter, true), { type: 'done' });
  meter.linear('the expiry of all', expireLeases(meter), { type: 'done' });
  expect(meter.state.bareLeases.size).toBe(0);
}

function ofClaims(title: string, lockOf: (n: number) => string, size: number): Scenario {
  return {
    title,
    size,
    fill() {},
    round(meter, count) {
      for (let n = 0; n < count; n++) meter.apply(claimCommand(`owner-${n}`, { name: lockOf(n) }));
      const name = lockOf(0);
      meter.constant('a claim', claimCommand('new', { name }), { claim: { state: 'waiting' } });
      meter.constant('its renewal', claimCommand('new', { name }), { claim: { state: 'waiting' } });
      meter.constant('a revocation', { type: 'revoke-lock', name }, { lock: { holder: { revoked: true } } });
      meter.constant('a release', { type: 'release-claim', name, claimId: claimIdOf('owner-0') }, ended);
      batchesOfLeases(meter);
    },
  };
}

/** Measures the life of one session with one key, which comes before all other keys. */
function lifeOfSession(meter: Meter, changes: Partial<SessionRequest> = {}): void {
  const [id, key] = [`own-${meter.serial}`, `a/${meter.serial}`];
  meter.constant('a new session', createSession(id, { ...changes, behavior: 'delete' }), done);
  meter.constant('a lock', lockKey(key, id), applied);
  meter.constant('an unlock', transact({ verb: 'unlock', key, session: id, ...content }), applied);
  meter.apply(lockKey(key, id));
  meter.constant('the end of a session', { type: 'destroy-session', id }, ended);
}

/** Measures the expiry of a session that holds a lock, after which the instances of its node may be former primaries. */
function lossOfLock(meter: Meter, growth: Growth): void {
  const id = `own-${meter.serial}`;
  meter.apply(createSession(id));
  meter.apply(lockKey(id, id));
  const lease = meter.state.sessions.find(id);
  meter.measure(growth, 'the expiry of a session with a lock', expireLeases(meter, lease && [lease]), { events: 0 });
  expect(meter.state.sessions.lostLocks.size).toBe(1);
}

const node = nodeOf(0);
const onNode = { checks: [{ name: node.name, id: node.id, check: agentCheckId, shownId: 'serfHealth' }] };

const services = (size: number) => times(size, (n) => native({ name: `service-${n}`, id: 'own', host: n }));

export const leaseScenarios: readonly Scenario[] = [
  ofClaims('many locks', (n) => `lock-${n}`, 400),
  ofClaims('many claims on one lock', () => 'report', maxClaimsPerLock / 10 - 1),
  {
    title: 'many sessions with a key each',
    fill() {},
    round(meter, size) {
      meter.pass(2_000);
      for (let n = 0; n < size; n++) {
        meter.apply(createSession(`session-${n}`, { behavior: 'delete', node: `db-${n}` }));
        meter.apply(lockKey(`key/${n}`, `session-${n}`));
      }
      lifeOfSession(meter);
      batchesOfLeases(meter);
    },
  },
  {
    title: 'many sessions on one check',
    fill() {},
    round(meter, size) {
      meter.apply(register(node));
      for (let n = 0; n < size; n++) meter.apply(createSession(`session-${n}`, onNode));
      lifeOfSession(meter, onNode);
      const report = { type: 'set-check', name: node.name, id: node.id, check: agentCheckId } as const;
      const output = `output ${meter.serial}`;
      meter.constant('a new output of the check', { ...report, status: 'passing', output }, { events: 1 });
      meter.linear('the failure of the check', { ...report, status: 'critical', output }, { events: 1 });
      expect(meter.state.sessions.used.sessions).toBe(0);
      meter.apply(expire(meter, [node], 'removed'));
    },
  },
  ...(['release', 'delete'] as const).map(
    (behavior): Scenario => ({
      title: `many keys under one session with the behavior "${behavior}"`,
      fill() {},
      round(meter, size) {
        meter.apply(createSession('holder', { behavior }));
        for (let n = 0; n < size; n++) meter.apply(lockKey(`key/${n}`, 'holder'));
        meter.constant('one more lock', lockKey('a', 'holder'), applied);
        meter.linear('the end of the session', { type: 'destroy-session', id: 'holder' }, ended);
        meter.pass(2_000);
        meter.linear('the end of the lock delays', { type: 'advance-clock' }, { type: 'done' });
        while (meter.state.keys.hasLockDelays) meter.apply({ type: 'advance-clock' });
      },
    }),
  ),
  {
    title: 'many keys',
    fill() {},
    round(meter, size) {
      for (let n = 0; n < size; n++) meter.apply(setKey(`key/${n}`));
      meter.constant('a new key', setKey('a'), applied);
      meter.constant('a new value', transact({ verb: 'set', key: 'a', ...content, flags: '1' }), applied);
      meter.constant('a deletion', transact({ verb: 'delete', key: 'a' }), applied);
      meter.linear('the deletion of all', transact({ verb: 'delete-tree', key: 'key/' }), applied);
      expect(meter.state.keys.used.keys).toBe(0);
    },
  },
  {
    title: 'a lost lock among many instances, of which one is unknown',
    fill(meter, size) {
      const all = services(size);
      registerAll(meter, all);
      meter.apply(expire(meter, all.slice(0, 1), 'presumed'));
    },
    round: (meter) => lossOfLock(meter, 'constant'),
  },
  {
    title: 'a lost lock among many unknown instances',
    fill(meter, size) {
      registerAll(meter, services(size));
      meter.apply(nextTerm(meter, true));
    },
    round: (meter) => lossOfLock(meter, 'linear'),
  },
];
