import { afterEach, expect, onTestFinished, test, vi } from 'vitest';
import { stopAtSignal } from '../../../src/client/serve/signals.ts';

afterEach(() => {
  vi.useRealTimers();
  vi.restoreAllMocks();
});

/** This is the rule of the package `signal-exit`. */
function ofPackage(): void {
  if (process.listeners('SIGINT').length === 1) process.exit(130);
}

test.each([
  ['a listener that leaves the end to others', [ofPackage], 1],
  ['its own listener', [() => {}], 0],
  ['both', [ofPackage, () => {}], 0],
])('the client ends a process unless the program handles the signal: %s', async (_, listeners, exits) => {
  const earlier = process.listeners('SIGINT');
  process.removeAllListeners('SIGINT');
  for (const listener of listeners) process.on('SIGINT', listener);
  const forget = stopAtSignal({ stop: async () => {}, closeClient: async () => {} });
  onTestFinished(() => {
    forget();
    process.removeAllListeners('SIGINT');
    for (const listener of earlier) process.on('SIGINT', listener);
  });
  const exit = vi.spyOn(process, 'exit').mockReturnValue(undefined as never);
  vi.useFakeTimers();
  process.emit('SIGINT', 'SIGINT');
  await vi.runAllTimersAsync();
  expect(exit).toHaveBeenCalledTimes(exits);
});
