import { once } from 'node:events';
import http2 from 'node:http2';
import { expect, test, vi } from 'vitest';
import { CallTurns } from '../../../../src/api/grpc/call-turns.ts';
import { startGrpc } from '../../faces.ts';
import { requestBeside } from '../grpc-calls.ts';

test('thousands of calls in one packet begin in many turns of the event loop', async () => {
  const face = await startGrpc({ authToken: 'a-long-secret' });
  // A call without the token is refused when it begins.
  const begun = vi.spyOn(face.metrics, 'grpcServed');
  const session = http2.connect(`http://${face.address}`);
  await once(session, 'remoteSettings');
  const calls = Array.from({ length: 2_000 }, () => requestBeside(session, 'manifest.v1.Registry/Heartbeat', {}));

  let mostInTurn = 0;
  for (let before = 0; before < calls.length; before = begun.mock.calls.length) {
    await new Promise((resolve) => setImmediate(resolve));
    mostInTurn = Math.max(mostInTurn, begun.mock.calls.length - before);
  }
  // 200 in each turn. The end of one and the beginning of the next can fall between two looks.
  expect(mostInTurn).toBeLessThanOrEqual(400);
  session.destroy();
  await face.close();
});

test('calls that were reset before their turn do not delay others', async () => {
  const turns = new CallTurns();
  const begun: number[] = [];
  const begin = (i: number, isReset: boolean) =>
    turns.begin(
      () => {
        if (!isReset) begun.push(i);
        return !isReset;
      },
      () => 'client',
    );
  for (let i = 0; i < 2_000; i++) begin(i, i >= 200 && i < 1_999);
  expect(begun).toHaveLength(200);
  // No time passes for them, also if a busy machine pauses this process.
  const clock = vi.spyOn(performance, 'now').mockReturnValue(performance.now());
  await new Promise((resolve) => setImmediate(resolve));
  clock.mockRestore();
  expect(begun.at(-1)).toBe(1_999);
});

test('calls that take long to begin do so in many turns', async () => {
  const turns = new CallTurns();
  let slow = 0;
  const beginSlowly = () => {
    slow++;
    for (const startMs = performance.now(); performance.now() < startMs + 6; );
    return true;
  };
  for (let i = 0; i < 200; i++) {
    turns.begin(
      () => true,
      () => 'client',
    );
  }
  for (let i = 0; i < 3; i++) {
    turns.begin(beginSlowly, () => 'client');
  }
  // None begins in a turn in which a busy machine paused this process.
  for (let before = slow; before < 3; before = slow) {
    await new Promise((resolve) => setImmediate(resolve));
    expect(slow - before).toBeLessThanOrEqual(1);
  }
});

test('calls that arrive faster than they begin do not wait in any number', async () => {
  const turns = new CallTurns();
  let waiting = 0;
  const arrive = (count: number) => {
    for (let i = 0; i < count; i++) {
      waiting++;
      turns.begin(
        () => waiting-- > 0,
        () => 'client',
      );
    }
  };
  arrive(10_000);
  expect(waiting).toBe(2_000);
  await expect.poll(() => waiting).toBe(0);
  arrive(1_000);
  expect(waiting).toBeGreaterThanOrEqual(800);
});
