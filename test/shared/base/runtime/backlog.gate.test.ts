import { beforeEach, describe, expect, test } from 'vitest';
import { diagnoseLeaseClock } from '../../../../src/member/status/diagnosis.ts';
import { Backlog } from '../../../../src/shared/base/runtime/backlog.ts';
import { adviceOf } from '../../../../src/shared/model/advice/findings.ts';
import { harmlessDelayMs } from '../../../../src/shared/model/leases/heartbeat-delays.ts';
import { LeaseWorld, tickMs } from '../../../member/leases/lease-world.ts';
import { CallsWorld } from '../../../member/log/calls-world.ts';

let backlog: Backlog;

beforeEach(() => {
  backlog = new Backlog();
});

/** @returns the lease time that was earned */
function pass(durationMs: number): number {
  const before = backlog.servedMs;
  for (let ms = 0; ms < durationMs; ms += tickMs) backlog.tick(tickMs);
  return backlog.servedMs - before;
}

/** Tickets for which the current round waits. */
function queue(client: string | null, length: number, bytes = 0): (() => void)[] {
  const tickets = Array.from({ length }, () => backlog.enter(client, bytes));
  backlog.tick(0);
  return tickets;
}

describe('a member', () => {
  test('earns all time while requests pass within a round', () => {
    for (let i = 0; i < 10; i++) {
      const leave = backlog.enter('one');
      pass(200);
      leave();
    }
    pass(tickMs);
    expect(backlog.servedMs).toBe(2_100);
  });

  test('is slow while heartbeats wait for longer than a round, and for three seconds afterwards', () => {
    const [leave] = queue('one', 1);
    pass(200);
    expect(backlog.isSlow).toBe(false);
    pass(tickMs);
    leave?.();
    pass(3_000);
    expect(backlog.isSlow).toBe(true);
    pass(tickMs);
    expect(backlog.isSlow).toBe(false);
  });

  test('earns 200 ms for a round, however long it takes', () => {
    const [leave] = queue('one', 1);
    expect(pass(5_000)).toBe(0);
    leave?.();
    expect(pass(tickMs)).toBe(200);
  });

  test('waits for each client', () => {
    const tickets = [backlog.enter('one'), backlog.enter('other')];
    backlog.tick(0);
    tickets[0]?.();
    expect(pass(1_000)).toBe(0);
    tickets[1]?.();
    expect(pass(tickMs)).toBe(200);
  });

  test('waits for all work that clients share', () => {
    for (const leave of queue(null, 100).slice(1)) leave();
    expect(pass(1_000)).toBe(0);
  });

  const servedUntilRoundEnds = (tickets: (() => void)[]) =>
    1 +
    tickets.findIndex((leave) => {
      leave();
      return pass(tickMs) > 0;
    });

  test.each([
    { leases: 0, bytes: 0, awaited: 1 },
    { leases: 50, bytes: 0, awaited: 51 },
    { leases: 50, bytes: 1024 * 1024, awaited: 1 },
  ])('waits for $awaited requests of $bytes bytes from a client with $leases leases', ({ leases, bytes, awaited }) => {
    for (let i = 0; i < 3 * leases; i++) backlog.renewed(i % leases, 'one');
    expect(servedUntilRoundEnds(queue('one', 1_000, bytes))).toBe(awaited);
  });

  test('does not count leases that have ended, or that another client renews now', () => {
    for (const leaseId of [1, 2, 3]) backlog.renewed(leaseId, 'one');
    backlog.ended(1);
    backlog.renewed(2, 'other');
    expect(servedUntilRoundEnds(queue('one', 10))).toBe(2);
  });

  test('waits for no heartbeat of a lease that was renewed a moment ago', () => {
    for (let leaseId = 0; leaseId < 50; leaseId++) backlog.renewed(leaseId, 'one');
    for (let leaseId = 10; leaseId < 50; leaseId++) backlog.refreshed(leaseId, 5_000);
    backlog.ended(49);
    const awaited = () => {
      const tickets = queue('one', 100);
      const served = servedUntilRoundEnds(tickets);
      for (const leave of tickets.slice(served)) leave();
      return served;
    };
    expect(awaited()).toBe(11);
    pass(5_000);
    expect(awaited()).toBe(50);
  });

  test('names the client that has most of the waiting work, while rounds are slow', () => {
    const tickets = [...queue('other', 3), ...queue('one', 10)];
    pass(200);
    expect(backlog.busiestClient).toBe('');
    for (const leave of tickets.splice(0, 1)) leave();
    pass(1_000);
    expect(backlog.busiestClient).toBe('one');
    for (const leave of tickets) leave();
    pass(4_000);
    expect(backlog.busiestClient).toBe('');
  });

  test.each([
    { commitMs: 600, heartbeat_interval: 10, unhealthy_after: 30, isSlow: false },
    { commitMs: 600, heartbeat_interval: 2, unhealthy_after: 6, isSlow: false },
    { commitMs: 1_500, heartbeat_interval: 1, unhealthy_after: 3, isSlow: true },
    { commitMs: 4_000, heartbeat_interval: 10, unhealthy_after: 30, isSlow: true },
  ])(
    'whose commits take $commitMs ms slows the clock for leases of $unhealthy_after s: $isSlow',
    ({ commitMs, isSlow, ...times }) => {
      const world = new CallsWorld();
      const ttl = { ...times, remove_after: 60 };
      world.leaderId = 'a';
      const commits: { atMs: number; requestId: string }[] = [];
      const beganMs = world.nowMs;
      while (world.nowMs < beganMs + 20_000) {
        void world.calls.renew([1], 'one', harmlessDelayMs(ttl)).catch(() => {});
        for (const { commands } of world.calls.takeWrites())
          commits.push(...commands.map(({ requestId }) => ({ atMs: world.nowMs + commitMs, requestId })));
        world.nowMs += tickMs;
        while ((commits[0]?.atMs ?? Number.POSITIVE_INFINITY) <= world.nowMs) {
          const result = { type: 'heartbeats', leases: [{ status: 'up', lastHeartbeatMs: 0, ttl }] } as const;
          const command = { type: 'heartbeats', leaseIds: [1] } as const;
          world.calls.applied({ requestId: commits.shift()?.requestId ?? '', command, result });
        }
        world.backlog.tick(tickMs);
      }
      expect(world.backlog.servedMs / 20_000).toSatisfy((speed: number) => (isSlow ? speed < 0.75 : speed > 0.98));
    },
  );

  test('takes a dropped request for a lost heartbeat only under overload', () => {
    const [leave] = queue('one', 1);
    pass(400);
    backlog.dropped();
    expect(backlog.cleanMs).toBe(Number.POSITIVE_INFINITY);
    pass(400);
    backlog.dropped();
    leave?.();
    pass(tickMs);
    expect(backlog.cleanMs).toBe(200);
  });

  test.each([
    { leaderId: 'a', cleanMs: 0 },
    { leaderId: null, cleanMs: Number.POSITIVE_INFINITY },
  ])('has $cleanMs clean ms after heartbeats failed with the leader $leaderId', async ({ leaderId, cleanMs }) => {
    const world = new CallsWorld();
    const read = world.calls.confirm();
    world.iterate();
    world.calls.confirmed({ context: world.asked[0] ?? 0, index: 1 });
    world.calls.endReads();
    await read;
    world.leaderId = leaderId;
    const renewed = world.calls.renew([1], 'one');
    world.iterate();
    world.nowMs += 5_000;
    world.calls.tick();
    await expect(renewed).rejects.toMatchObject({ retryable: true });
    expect(world.backlog.cleanMs).toBe(cleanMs);
  });
});

describe('a leader', () => {
  let world: LeaseWorld;

  beforeEach(() => {
    world = new LeaseWorld();
    world.register('one');
  });

  /** The follower `b` earns this share of the time. */
  const follow = (durationMs: number, speed: number) =>
    world.pass(durationMs, () => {
      backlog.tick(tickMs * speed);
      world.served.heard('b', backlog);
    });
  const advice = () => world.keeper.report && adviceOf(diagnoseLeaseClock(world.keeper.report));

  test('expires half of a fleet to the second while no member is overloaded', () => {
    const leaseIds = Array.from({ length: 10_000 }, (_, i) => world.register(`instance-${i}`));
    follow(20_000, 1);
    world.heartbeat(...leaseIds.slice(5_000));
    follow(9_900, 1);
    expect(world.state.catalog.counts().unhealthy).toBe(0);
    follow(1_000, 1);
    expect(world.state.catalog.counts().unhealthy).toBe(5_001);
    expect(advice()).toBeNull();
  });

  test('runs the lease clock as fast as the slowest member earns time, and reports since when', () => {
    follow(59_000, 0.5);
    expect(world.statusOf('one')).toBe('up');
    expect(world.keeper.report?.speed).toBe(0.5);
    expect(advice()).toContain(
      'Failure detection is slow since 2023-11-14T22:13:21.000Z, because heartbeats wait at b.',
    );
    follow(4_000, 1);
    expect(world.statusOf('one')).toBe('unhealthy');
    expect(advice()).toBeNull();
  });

  test('does not warn of a single pause', () => {
    world.tick(10_000);
    follow(3_000, 1);
    expect(advice()).toBeNull();
  });

  test('loses less than a second to a member that falls silent', () => {
    follow(tickMs, 1);
    expect(world.untilChange('one').afterMs).toBeLessThan(31_000);
  });

  test('holds expiry for a whole period after a lost heartbeat, and reports since when', () => {
    follow(20_000, 1);
    backlog.lost();
    follow(29_900, 1);
    expect(world.statusOf('one')).toBe('up');
    expect(advice()).toContain('Expiry is held since 2023-11-14T22:13:50.000Z');
    follow(1_200, 1);
    expect(world.statusOf('one')).toBe('unhealthy');
    follow(3_000, 1);
    expect(advice()).toBeNull();
  });

  test('that is new waits for the reports of the members before it expires a lease', () => {
    follow(20_000, 1);
    backlog.lost();
    follow(15_000, 1);
    world.served.forget('b');
    world.lead();
    world.pass(tickMs);
    follow(2_000, 1);
    expect(world.statusOf('one')).toBe('up');
  });
});
