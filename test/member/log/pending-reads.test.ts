import { beforeEach, expect, test } from 'vitest';
import { isUpToDate } from '../../../src/member/log/replicated-log.ts';
import { CallsWorld, firstContext, settled, watched } from './calls-world.ts';

let world: CallsWorld;

beforeEach(() => {
  world = new CallsWorld();
  world.appliedIndex = 10;
  world.leaderId = 'a';
});

const read = (timeoutMs = 1_000, leaderWaitMs = timeoutMs) => watched(world.calls.read(timeoutMs, leaderWaitMs));

/** @param round from 0 */
function confirm(round: number, index: number | null): void {
  world.calls.confirmed({ context: firstContext + round, index });
  world.calls.endReads();
}

test('reads of one turn share one round, and later ones never join a round under way', async () => {
  const early = [read(), read()];
  world.iterate();
  const late = read();
  world.iterate();
  confirm(0, 10);
  world.iterate();
  await settled();
  expect(world.asked).toEqual([firstContext, firstContext + 1]);
  expect(early.map(({ ended }) => ended)).toEqual(['done', 'done']);
  expect(late.ended).toBeNull();
});

test('reads gather while a round is under way or the member is busy, but only until the next tick', () => {
  read();
  world.iterate();
  read();
  expect([world.calls.hasCallers, world.calls.takeRead()]).toEqual([false, null]);
  world.calls.tick();
  expect(world.calls.takeRead()).toBe(firstContext + 1);
  confirm(1, 10);
  read();
  expect(world.calls.takeRead(true)).toBeNull();
  world.calls.tick();
  expect(world.calls.takeRead(true)).toBe(firstContext + 2);
});

test('a read waits until this member has applied the confirmed index', async () => {
  const waiting = read();
  world.iterate();
  confirm(0, 12);
  world.appliedIndex = 11;
  world.calls.endReads();
  await settled();
  expect(waiting.ended).toBeNull();
  world.appliedIndex = 12;
  world.calls.endReads();
  await settled();
  expect(waiting.ended).toBe('done');
});

test('read context reuse: a read that could not be confirmed asks again under a new context', async () => {
  const waiting = read();
  world.iterate();
  confirm(0, null);
  world.calls.tick();
  world.iterate();
  expect(world.asked).toEqual([firstContext, firstContext + 1]);
  // A late answer to the first question counts for nothing.
  confirm(0, 1);
  await settled();
  expect(waiting.ended).toBeNull();
  confirm(1, 10);
  await settled();
  expect(waiting.ended).toBe('done');
});

test('a read that nobody confirms in time fails as unavailable, wherever it waits', async () => {
  const arriving = read(100);
  world.iterate();
  const waitingToApply = read(100);
  world.calls.tick();
  world.iterate();
  confirm(1, 99);
  world.nowMs = 100;
  world.calls.tick();
  await settled();
  expect([arriving.ended, waitingToApply.ended]).toEqual(['service_unavailable', 'service_unavailable']);
});

test('a read that fails blames the lack of a leader only when there is none', async () => {
  const late = world.calls.read(100, 100);
  world.iterate();
  world.nowMs = 100;
  world.calls.tick();
  await expect(late).rejects.toThrow('could not confirm in time that its data is up to date');
  world.leaderId = null;
  const leaderless = world.calls.read(100, 100);
  world.nowMs = 200;
  world.calls.tick();
  await expect(leaderless).rejects.toThrow('No leader could be reached');
});

test('a member that is up to date waits for its entries, and one that catches up soon lets clients go elsewhere', async () => {
  const catchingUp = read(5_000, 100);
  world.iterate();
  confirm(0, 12);
  world.nowMs = 100;
  world.calls.tick();
  await settled();
  expect(catchingUp.ended).toBe('service_unavailable');
  const first = read();
  world.iterate();
  confirm(1, 10);
  const waiting = read(2_000, 100);
  world.iterate();
  confirm(2, 12);
  world.nowMs = 2_000;
  world.calls.tick();
  await settled();
  expect([first.ended, waiting.ended]).toEqual(['done', null]);
  world.leaderId = null;
  world.calls.tick();
  await settled();
  expect(waiting.ended).toBe('service_unavailable');
});

test('reads before catch-up: this member is level only from the moment a round that it asked for is applied, dated at the question', async () => {
  expect(world.calls.caughtUpAtMs).toBeNull();
  read();
  world.nowMs = 5;
  world.iterate();
  world.nowMs = 40;
  confirm(0, 11);
  expect(world.calls.caughtUpAtMs).toBeNull();
  world.appliedIndex = 11;
  world.calls.endReads();
  expect(world.calls.caughtUpAtMs).toBe(5);
});

test('a member that applies entries two seconds late still counts as up to date', async () => {
  for (world.nowMs = 0; world.nowMs < 20_000; world.nowMs += 50) {
    // One entry for each millisecond.
    world.appliedIndex = world.nowMs - 2_000;
    world.calls.tick();
    if (world.nowMs % 1_000 === 0) world.calls.confirm().catch(() => {});
    world.iterate();
    for (const context of world.asked.splice(0)) confirm(context - firstContext, world.nowMs);
    world.calls.endReads();
    if (world.nowMs > 5_000) expect(isUpToDate(world.calls.caughtUpAtMs, world.nowMs)).toBe(true);
  }
});

test('reads of one turn keep their own timeouts', async () => {
  const reads = [read(100), read(100), read(200), read(100)];
  await world.pass(100);
  expect(reads.map(({ ended }) => ended)).toEqual([
    'service_unavailable',
    'service_unavailable',
    null,
    'service_unavailable',
  ]);
});
