import { expect, test } from 'vitest';
import { PauseDetector } from '../../../src/member/leases/pause-detector.ts';
import type { Clock } from '../../../src/shared/base/clock.ts';

/** Time and turns of the event loop, which go on only when a test says so. */
class TurnClock implements Clock {
  nowMs = 0;
  #next: (() => void)[] = [];

  monotonicMs(): number {
    return this.nowMs;
  }

  wallMs(): number {
    return 0;
  }

  after(_delayMs: number, callback: () => void): () => void {
    this.#next.push(callback);
    return () => {};
  }

  turns(count: number, turnMs: number): void {
    for (let turn = 0; turn < count; turn++) {
      this.nowMs += turnMs;
      for (const callback of this.#next.splice(0)) callback();
    }
  }
}

test('a slow start is no pause: a process that has just started accepts writes', () => {
  const clock = new TurnClock();
  const pauses = new PauseDetector(clock);
  clock.nowMs = 10_000;
  expect(() => pauses.rejectOldWrite()).not.toThrow();
  expect(pauses.tick()).toBe(0);
  expect(() => pauses.rejectOldWrite()).not.toThrow();
  clock.nowMs = 20_000;
  expect(() => pauses.rejectOldWrite()).toThrow('was paused');
});

test.each([
  ['an idle process', 0.01],
  ['a busy process', 20],
])('after a pause, %s rejects writes until it has read all that waited in its sockets', (_what, turnMs) => {
  const clock = new TurnClock();
  const pauses = new PauseDetector(clock);
  const turns = (count: number) => {
    for (let turn = 0; turn < count; turn++) {
      clock.turns(1, turnMs);
      pauses.tick();
    }
  };
  pauses.tick();
  clock.nowMs += 5_000;
  pauses.tick();
  // Node accepts one connection in each turn. The last of 512 is read one turn later.
  turns(513);
  const arrivedMs = clock.nowMs;
  expect(() => pauses.rejectOldWrite(arrivedMs)).toThrow('was paused');
  turns(1_000);
  expect(() => pauses.rejectOldWrite()).not.toThrow();
  // It waited for its turn since.
  expect(() => pauses.rejectOldWrite(arrivedMs)).toThrow('was paused');
});

test('a second pause begins before everything from the first one is read', () => {
  const clock = new TurnClock();
  const pauses = new PauseDetector(clock);
  pauses.tick();
  for (let pause = 0; pause < 2; pause++) {
    clock.nowMs += 5_000;
    pauses.tick();
    clock.turns(600, 0.1);
  }
  expect(() => pauses.rejectOldWrite()).toThrow('was paused');
  clock.turns(600, 0.1);
  clock.nowMs++;
  expect(() => pauses.rejectOldWrite()).not.toThrow();
});
