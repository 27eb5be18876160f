import { Socket } from 'node:net';
import { pino } from 'pino';
import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { AdmissionGate } from '../../../src/api/admission/budget.ts';
import { HeapGuard, heapGuard, type OpenConnection } from '../../../src/api/admission/heap-guard.ts';
import { HeldMemory } from '../../../src/api/admission/held-memory.ts';

const logger = pino({ enabled: false });

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

function guarded() {
  const held = new HeldMemory(1e9);
  const guard = new HeapGuard(held, 50_000);
  /** Opens connections on a port of their own. */
  const open = (client: string, count: number, more: Partial<OpenConnection> = {}) => {
    const sockets = Array.from({ length: count }, () => new Socket());
    const port = new Map(
      sockets.map((socket) => [socket, { socket, client, requests: 0, hasHeartbeats: false, ...more }]),
    );
    onTestFinished(guard.watch(port, logger));
    return { sockets, isOpen: () => sockets.some((socket) => !socket.destroyed), forget: () => port.clear() };
  };
  return { held, guard, open };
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
  held.hold(2_000_000, () => unread.sockets[0]);
  guard.relieve(false, logger);
  expect([idle.isOpen(), calls.isOpen(), unread.isOpen()]).toEqual([true, true, false]);
  unread.forget();
  guard.relieve(false, logger);
  expect([idle.isOpen(), calls.isOpen()]).toEqual([true, false]);
});

test('connections with heartbeats stay open also when it is urgent, unless they hold much', () => {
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
  const { guard, open } = guarded();
  vi.spyOn(heapGuard, 'refuses').mockImplementation((client) => guard.refuses(client));
  const gate = new AdmissionGate(10);
  open('few', 2);
  open('many', 10);
  guard.relieve(true, logger);
  for (const kind of ['other', 'watch'] as const) expect(() => gate.enter(kind, 'many')).toThrow('too much memory');
  gate.enter('heartbeat', 'many');
  gate.enter(null, 'many');
  gate.enter('other', 'few');
  vi.advanceTimersByTime(5_000);
  gate.enter('other', 'many');
});
