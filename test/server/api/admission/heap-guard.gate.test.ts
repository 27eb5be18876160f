import { Socket } from 'node:net';
import { pino } from 'pino';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { Budget } from '../../../../src/server/api/admission/budget.ts';
import type { OpenConnection } from '../../../../src/server/api/admission/heap-guard.ts';

const logger = pino({ enabled: false });

afterEach(() => {
  vi.useRealTimers();
});

function guarded() {
  const budget = new Budget({ heldBytes: 64 * 50_000 });
  const { held, guard } = budget;
  /** Opens connections on a port of their own. */
  const open = (client: string, count: number, more: Partial<OpenConnection> = {}) => {
    const sockets = Array.from({ length: count }, () => new Socket());
    const port = new Map(
      sockets.map((socket) => [socket, { socket, client, requests: 0, hasHeartbeats: false, ...more }]),
    );
    onTestFinished(guard.watch(port, logger));
    return { sockets, isOpen: () => sockets.some((socket) => !socket.destroyed), forget: () => port.clear() };
  };
  return { budget, held, guard, open };
}

test('only the client with the most connections loses them when the heap is nearly full, unless it is urgent', () => {
  const { guard, open } = guarded();
  const [few, many] = [open('a', 2), open('b', 10)];
  guard.relieve(false, logger);
  expect([few.isOpen(), many.isOpen()]).toEqual([true, false]);
  many.forget();
  guard.relieve(false, logger);
  expect(few.isOpen()).toBe(true);
  guard.relieve(true, logger);
  expect(few.isOpen()).toBe(false);
});

test('one connection with many calls, or with an unread response, goes before many idle ones', () => {
  const { held, guard, open } = guarded();
  const [idle, calls, unread] = [open('a', 20), open('b', 1, { requests: 100 }), open('c', 1)];
  held.of(unread.sockets[0] as Socket).set(2_000_000);
  guard.relieve(false, logger);
  expect([idle.isOpen(), calls.isOpen(), unread.isOpen()]).toEqual([true, true, false]);
  unread.forget();
  guard.relieve(false, logger);
  expect([idle.isOpen(), calls.isOpen()]).toEqual([true, false]);
});

test('connections with heartbeats stay open even when it is urgent, unless they hold much', () => {
  const { guard, open } = guarded();
  const all = [
    open('a', 20),
    open('a', 10, { hasHeartbeats: true }),
    open('b', 1, { hasHeartbeats: true, requests: 100 }),
  ];
  guard.relieve(true, logger);
  expect(all.map(({ isOpen }) => isOpen())).toEqual([false, true, false]);
});

test('the client that held the most is refused for a while, except for heartbeats and monitoring', () => {
  vi.useFakeTimers();
  const { budget, guard, open } = guarded();
  open('few', 2);
  open('many', 10);
  guard.relieve(true, logger);
  for (const lane of ['request', 'watch'] as const)
    expect(() => budget.enter(lane, 'many', 0)).toThrow('too much memory');
  expect(budget.enter('heartbeat', 'many', 0).overLimit).toBeUndefined();
  budget.enter('monitoring', 'many', 0);
  budget.enter('request', 'few', 0);
  vi.advanceTimersByTime(5_000);
  budget.enter('request', 'many', 0);
});
