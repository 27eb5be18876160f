import { beforeEach, expect, test } from 'vitest';
import { levelFor } from '../../../src/shared/replicated/feature-levels.ts';
import { claimCommand, sessionRequest } from '../../state/registry/locks/lock-commands.ts';
import { lockStep } from '../../state/registry/locks/lock-driver.ts';
import { LeaseWorld, tickMs } from './lease-world.ts';

let world: LeaseWorld;

beforeEach(() => {
  world = new LeaseWorld();
  world.append({ type: 'raise-level', featureLevel: levelFor.locks });
});

const createSession = (lifeMs: number | null = 20_000) =>
  world.append({ type: 'create-session', session: sessionRequest('s1', { lifeMs }), maxBytes: 1e6 });
const leaseIds = () => Array.from(world.state.bareLeases.all(), ({ leaseId }) => leaseId);

/** Expects the last lease to end after `lifeMs` and a whole tick, in which it may have been renewed, and soon after that. */
function expectEndAfter(lifeMs: number, lateMs = 500, during?: () => void): void {
  world.pass(lifeMs + tickMs, during);
  expect(leaseIds()).toHaveLength(1);
  world.pass(lateMs, during);
  expect(leaseIds()).toEqual([]);
}

test.each([
  ['a session', () => createSession()],
  ['a claim', () => world.append(claimCommand('a', { ttl: 20 }))],
])('%s ends when its life has passed since its last renewal', (_, begin) => {
  begin();
  world.pass(15_000);
  world.heartbeat(...leaseIds());
  expectEndAfter(20_000);
});

test('a new leader continues the time of a session in a registry without instances', () => {
  createSession();
  world.pass(15_000);
  world.lead();
  expectEndAfter(5_000, 1_500);
});

test('a session does not age without a quorum, and gets its whole life again after a cold start', () => {
  createSession();
  world.pass(15_000);
  world.raft = { ...world.raft, quorumContactAgeTicks: 100 };
  world.pass(60_000);
  world.raft = { ...world.raft, quorumContactAgeTicks: 0 };
  world.lead(true);
  expectEndAfter(20_000);
});

test('a session without a TTL never expires', () => {
  createSession(null);
  world.pass(200_000);
  expect([leaseIds().length, world.keeper.scheduled]).toEqual([1, 1]);
});

test('the leader writes the clock until the last lock delay is over', () => {
  createSession();
  world.append({ type: 'transact-keys', operations: [lockStep('k', 's1')], quota: { keys: 1, bytes: 1e6 } });
  world.append({ type: 'destroy-session', id: 's1' });
  world.pass(16_500);
  expect(world.state.keys.hasLockDelays).toBe(false);
});

test('a lost heartbeat keeps a claim alive, but not a revoked claim, which no heartbeat could renew', () => {
  let servedMs = 0;
  const reportLoss = () => {
    servedMs += tickMs;
    world.served.heard('b', { servedMs, cleanMs: 0 });
  };
  world.append(claimCommand('a', { ttl: 2 }));
  world.pass(5_000, reportLoss);
  expect(leaseIds()).toHaveLength(1);
  world.append({ type: 'revoke-lock', name: 'report' });
  world.pass(1_500, reportLoss);
  expect(leaseIds()).toEqual([]);
});
