import { beforeEach, expect, test } from 'vitest';
import { AcceptQueue } from '../../../../src/server/api/admission/accept-queue.ts';
import { Backlog } from '../../../../src/shared/base/runtime/backlog.ts';

let backlog: Backlog;
let queue: AcceptQueue;

beforeEach(() => {
  backlog = new Backlog();
  queue = new AcceptQueue(backlog);
});

/** Accepts one connection in each turn of 20 ms, from a queue that is never empty. @returns the speed of the lease clock */
function speedWith(clientOf: (turn: number) => string, afterAccept: (client: string) => void = () => {}): number {
  for (let turn = 0; turn < 1_000; turn++) {
    queue.accepted(clientOf(turn));
    afterAccept(clientOf(turn));
    backlog.tick(20);
  }
  return backlog.servedMs / 20_000;
}

test.each([0, 20])('the connections of one client with %i leases neither slow the clock nor hold expiry', (leases) => {
  for (let leaseId = 0; leaseId < leases; leaseId++) backlog.renewed(leaseId, 'flooder');
  const sendHeartbeat = (client: string) => queue.carriedHeartbeat(client);
  for (let i = 0; i < 10; i++) queue.accepted('flooder');
  expect(speedWith(() => 'flooder', sendHeartbeat)).toBeGreaterThan(0.99);
  expect(backlog.cleanMs).toBe(Number.POSITIVE_INFINITY);
});

test.each([
  ['many clients', (turn: number) => `host-${turn}`],
  ['a proxy with many leases', () => 'proxy'],
])('the connections of %s slow the clock, and a queue that may have overflowed holds expiry', (_, clientOf) => {
  for (let leaseId = 0; leaseId < 1_000; leaseId++) backlog.renewed(leaseId, 'proxy');
  expect(speedWith(clientOf)).toBeLessThan(0.2);
  expect(backlog.cleanMs).toBeLessThan(1_000);
});

test('heartbeats that wait behind the connections of one client slow the clock', () => {
  const clientOf = (turn: number) => (turn % 100 === 10 ? 'service' : 'flooder');
  expect(speedWith(clientOf, (client) => queue.carriedHeartbeat(client))).toBeLessThan(0.2);
  expect(backlog.cleanMs).toBe(Number.POSITIVE_INFINITY);
});

test('the clock runs again when the queue is empty', async () => {
  queue.accepted('one');
  backlog.tick(0);
  backlog.tick(50);
  expect(backlog.servedMs).toBe(0);
  await expect
    .poll(() => {
      backlog.tick(50);
      return backlog.servedMs;
    })
    .toBeGreaterThan(0);
});
