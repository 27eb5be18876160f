import { beforeAll } from 'vitest';
import { systemClock } from '../src/shared/base/runtime/system-facilities.ts';
import { MovableClock } from '../src/testing/movable-clock.ts';

/**
 * Only `advance` moves the clock of a member that `startTestRegistry` or `startMember` starts after this call. Otherwise
 * real time moves that clock too, and a busy machine changes the times that a test sees.
 * @returns a function that gives later members real time again
 */
export function stopRealTime(): () => void {
  const wallMs = Date.now();
  MovableClock.source = {
    monotonicMs: () => 1_000,
    wallMs: () => wallMs,
    after: (delayMs, callback) => (delayMs <= 0 ? systemClock.after(0, callback) : () => {}),
  };
  return () => {
    MovableClock.source = systemClock;
  };
}

/** Applies `stopRealTime` to a whole file. Call it before the hooks that start members. */
export const useVirtualTime = (): void => beforeAll(stopRealTime);
