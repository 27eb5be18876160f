import { expect, test } from 'vitest';
import { PendingCalls } from '../../../src/member/log/pending-calls.ts';
import { Backlog } from '../../../src/shared/base/runtime/backlog.ts';
import { systemClock, systemRandom } from '../../../src/shared/base/runtime/system-facilities.ts';

function start() {
  const position = { leaderId: 'b', isLeader: false, term: 1, appliedIndex: 0, hasLeft: false };
  const limits = { maxPendingWrites: 1_000, maxPendingBytes: 1e9, requestTimeoutMs: 1e9, leaderWaitMs: 1e9 };
  const calls = new PendingCalls(position, limits, systemClock, systemRandom, new Backlog());
  /** @returns how many commands leave */
  const write = (count: number) => {
    for (let i = 0; i < count; i++) void calls.write({ type: 'deregister', name: 'a', id: 'a', leaseId: null }, 1e9);
    return calls.takeWrites().flatMap(({ commands }) => commands).length;
  };
  return { calls, write };
}

test('writes leave at once while few are under way, and then gather until they are as many', () => {
  expect([1, 1, 18, 1, 18, 1].map(start().write)).toEqual([1, 1, 18, 0, 0, 20]);
});

test('writes gather only until a tick or a heartbeat', () => {
  const { calls, write } = start();
  expect([20, 1].map(write)).toEqual([20, 0]);
  calls.tick();
  expect([0, 1].map(write)).toEqual([1, 0]);
  void calls.renew([1], '');
  expect(write(0)).toBe(2);
});
