import { expect, onTestFinished, test } from 'vitest';
import type { MemberSettings } from '../../../src/member/context/settings.ts';
import { quotaFindings } from '../../../src/member/status/quota-findings.ts';
import type { SessionRequest } from '../../../src/shared/replicated/keys/sessions.ts';
import { maxClaimsPerLock } from '../../../src/shared/replicated/locks/locks.ts';
import { HandClock } from '../hand-clock.ts';
import { ids, MemoryCluster } from '../memory-cluster.ts';

const claimOf = (owner: string, name = 'report') => ({ name, claim_id: owner.padEnd(16, '-') });
const anybody = () => {};

const sessionOf = (digit: number, more: Partial<SessionRequest> = {}): SessionRequest => ({
  id: `00000000-0000-4000-8000-00000000000${digit}`,
  name: '',
  node: 'node-1',
  ttlText: '',
  lifeMs: null,
  lockDelayNs: 0,
  behavior: 'release',
  nodeChecks: [],
  checks: [],
  creator: '',
  ...more,
});

async function started(settings: Partial<MemberSettings> = {}) {
  const clock = new HandClock();
  const cluster = new MemoryCluster(settings, clock);
  await clock.during(cluster.start(), 'the start');
  onTestFinished(() => clock.during(cluster.stop(), 'the stop'));
  await clock.until(() => cluster.leading !== undefined, 'a leader');
  const [followerId = '', otherId = ''] = ids.filter((id) => id !== cluster.leading);
  const [follower, other] = [cluster.member(followerId), cluster.member(otherId)];
  const done = <T>(call: Promise<T>) => clock.during(call, 'a call');
  const claim = (owner: string, more = {}) => done(follower.locks.claim({ ...claimOf(owner), owner, ...more }));
  /** Starts a call that waits at the other follower, and returns once it waits. */
  const waiting = async <T>(call: () => Promise<T>) => {
    const before = other.watchers;
    const outcome = call().catch((error: unknown) => error);
    await clock.until(() => other.watchers > before, 'the wait');
    return { outcome };
  };
  return { clock, cluster, follower, other, otherId, done, claim, waiting };
}

test('a released lock reaches a waiter at a follower before any timer could fire', async () => {
  const { clock, follower, other, done, claim, waiting } = await started();
  const first = await claim('first');
  expect(await claim('second')).toEqual({ name: 'report', state: 'waiting', ahead: 1, holder: 'first', ttl: 15 });
  expect(await claim('third')).toMatchObject({ state: 'waiting', ahead: 2 });
  expect(await claim('hasty', { queue: false })).toMatchObject({ state: 'refused', holder: 'first' });
  const { outcome } = await waiting(() => other.locks.awaitClaim({ ...claimOf('second'), wait_seconds: 10 }));
  const released = follower.locks.release(claimOf('first'));
  // Each step delivers the waiting messages. All steps together are too short for a tick or any other timer.
  await clock.pass(0.5, 1 / 32);
  expect(other.watchers).toBe(0);
  expect(await released).toEqual({ released: true });
  expect(await outcome).toMatchObject({
    state: 'held',
    ahead: 0,
    fencing_token: expect.toSatisfy((token) => token > (first.fencing_token ?? 0)),
  });
  expect(await done(follower.locks.release(claimOf('first')))).toEqual({ released: false });
});

test('the lock of a holder that stops renewing goes to the waiter', async () => {
  const { other, done, claim } = await started();
  await claim('first', { ttl: 2 });
  await claim('second');
  expect(await done(other.locks.awaitClaim({ ...claimOf('second'), wait_seconds: 10 }))).toMatchObject({
    state: 'held',
  });
  await expect(done(other.locks.renew(claimOf('first')))).rejects.toMatchObject({ code: 'not_found' });
  await expect(done(other.locks.awaitClaim(claimOf('first')))).rejects.toMatchObject({ code: 'not_found' });
});

test('a wait ends with the unchanged claim when its time is over, and with an error when the member stops', async () => {
  const { cluster, other, otherId, done, claim, waiting } = await started();
  await claim('first');
  await claim('second');
  const wait = (wait_seconds: number) => other.locks.awaitClaim({ ...claimOf('second'), wait_seconds });
  expect(await done(wait(1))).toMatchObject({ state: 'waiting' });
  const { outcome } = await waiting(() => wait(10));
  await done(cluster.stop(otherId));
  expect(await outcome).toMatchObject({ code: 'service_unavailable' });
});

test('a holder learns of a revocation by waiting and by renewing, and keeps the lock until it releases it', async () => {
  const { follower, other, done, claim, waiting } = await started();
  await claim('first');
  await claim('second');
  const held = { ...claimOf('first'), state: 'held', wait_seconds: 10 };
  const { outcome } = await waiting(() => other.locks.awaitClaim(held));
  const revoke = () => done(follower.locks.revoke({ name: 'report' }, { idempotencyKey: 'once' }));
  expect(await revoke()).toMatchObject({ holder: { owner: 'first', revoked: true }, next: ['second'] });
  expect(await done(outcome)).toEqual({ name: 'report', state: 'revoked', ahead: 0, holder: 'first', ttl: 15 });
  expect(await done(other.locks.renew(claimOf('first')))).toMatchObject({ state: 'revoked' });
  expect(await done(other.locks.renew(claimOf('second')))).toMatchObject({ state: 'waiting' });
  await done(other.locks.release(claimOf('first')));
  await revoke();
  expect(await done(other.locks.renew(claimOf('second')))).toMatchObject({ state: 'held' });
  await expect(done(other.locks.revoke({ name: 'free' }))).rejects.toMatchObject({ code: 'not_found' });
});

test('a renewal beyond the budget still renews a known claim', async () => {
  const { follower, done, claim } = await started();
  await claim('first');
  const overLimit = new Error('over the limit');
  const renew = (owner: string) => follower.locks.renew(claimOf(owner), { overLimit });
  const outcomes = await done(Promise.allSettled([renew('first'), renew('first'), renew('unknown')]));
  expect(outcomes).toMatchObject([{ value: { state: 'held' } }, { reason: overLimit }, { reason: overLimit }]);
});

test('a full queue refuses a new claim, and still renews its claims', async () => {
  const { follower, done, claim } = await started({ maxPendingWrites: 10_000 });
  const owners = Array.from({ length: maxClaimsPerLock }, (_, number) => `owner-${number}`);
  await done(Promise.all(owners.map((owner) => follower.locks.claim({ ...claimOf(owner), ttl: 600 }))));
  await expect(claim('late')).rejects.toMatchObject({ code: 'rate_limit_exceeded' });
  expect(await claim('owner-7')).toMatchObject({ state: 'waiting' });
  expect(follower.locks.used).toMatchObject({ locks: 1, claims: maxClaimsPerLock });
});

test.each(['release', 'delete'] as const)(
  'the expiry of a session with the behavior %s wakes the blocking reads of its keys and of the sessions',
  async (behavior) => {
    const { clock, follower, other, done, waiting } = await started();
    const { id } = await done(follower.sessions.create(sessionOf(1, { behavior, lifeMs: 2_000 }), {}));
    await done(
      follower.keys.transact([{ verb: 'lock', key: 'a/b', value: Buffer.from('x'), flags: '0', session: id }]),
    );
    const query = { key: 'a/', isPrefix: true };
    const after = (read: { readonly index: number }) => ({ longPoll: { after: read.index, waitMs: 20_000 } });
    const [keys, sessions] = await done(Promise.all([other.keys.read(query), other.sessions.read({}, {})]));
    const ofKeys = await waiting(() => other.keys.read(query, after(keys)));
    const ofSessions = await waiting(() => other.sessions.read({}, after(sessions)));
    const beganMs = clock.monotonicMs();
    expect(await done(ofKeys.outcome)).toMatchObject({ entries: behavior === 'delete' ? [] : [{ key: 'a/b' }] });
    expect(await done(ofSessions.outcome)).toMatchObject({ sessions: [] });
    expect(clock.monotonicMs() - beganMs).toBeLessThan(10_000);
    expect(await done(other.sessions.renew(id, anybody, {}))).toBeNull();
  },
);

test('the guard of a session sees its keys, and can prevent a renewal and a destruction', async () => {
  const { follower, other, done } = await started();
  const { id } = await done(follower.sessions.create(sessionOf(1), {}));
  await done(follower.keys.transact([{ verb: 'lock', key: 'a', value: Buffer.from('x'), flags: '0', session: id }]));
  const refusing = (_: unknown, keys: Iterable<string>) => {
    throw new Error(`holds ${[...keys]}`);
  };
  await expect(done(other.sessions.destroy(id, refusing, {}))).rejects.toThrow('holds a');
  await expect(done(other.sessions.renew(id, refusing, {}))).rejects.toThrow('holds a');
  expect(await done(other.sessions.renew(id, anybody, {}))).toMatchObject({ id });
  await done(other.sessions.destroy(id, anybody, {}));
  await done(other.sessions.destroy(id, refusing, {}));
  expect((await done(follower.sessions.read({ id }, {}))).sessions).toEqual([]);
});

test('the status warns from 80 % of a quota on', async () => {
  const stores = { keys: { fullness: 0.79 }, sessions: { fullness: 0.8 }, locks: { fullness: 1 } };
  expect(quotaFindings(stores).map(({ code }) => code)).toEqual(['sessions-almost-full', 'claims-almost-full']);
  const { follower, done } = await started({ maxStateBytes: 400_000 });
  await done(follower.keys.transact([{ verb: 'set', key: 'a', value: Buffer.alloc(90_000), flags: '0' }]));
  expect((await done(follower.cluster.status())).advice).toContain('use 90 % of their quota');
});

test('a revocation with a fencing token spares the successor, and the holder learns who revoked its lock first', async () => {
  const { follower, other, done, claim } = await started();
  const { fencing_token } = await claim('first');
  await claim('second');
  const revoke = (actor: string) => done(follower.locks.revoke({ name: 'report', fencing_token }, { actor }));
  for (const actor of ['ops (10.0.0.1)', 'late']) await revoke(actor);
  expect(await done(other.locks.renew(claimOf('first')))).toMatchObject({ revoked_by: 'ops (10.0.0.1)' });
  await done(other.locks.release(claimOf('first')));
  await expect(revoke('late')).rejects.toMatchObject({ code: 'not_found', field: 'fencing_token' });
  expect(await done(other.locks.renew(claimOf('second')))).toMatchObject({ state: 'held' });
});
