import { eventLoopUtilization } from 'node:perf_hooks';

/**
 * How long a test waits for a condition in its own process. It is shorter than the 30 s after which a member marks a
 * silent instance or closes a stuck connection, so that those timers cannot make a condition true.
 */
export const patienceMs = 25_000;

/** How long a test waits for another process or a browser, which may first have to start on a busy machine. */
export const processPatienceMs = 20_000;

interface WaitOptions {
  readonly what: string;
  readonly timeoutMs?: number;
  readonly everyMs?: number;
}

/**
 * Repeats `look` until it returns something, and ignores its errors meanwhile. `false` would count, so its type is excluded.
 * The timeout grows by the time that a busy machine lets this process wait.
 */
export async function waitFor<T extends true | string | number | object | null>(
  look: () => Promise<T | undefined> | T | undefined,
  { what, timeoutMs = processPatienceMs, everyMs = 50 }: WaitOptions,
): Promise<T> {
  let untilMs = performance.now() + timeoutMs;
  let lastError: unknown;
  while (performance.now() < untilMs) {
    try {
      const found = await look();
      if (found !== undefined) return found;
      lastError = undefined;
    } catch (error) {
      if (error instanceof Error && error.name === 'AssertionFailure') throw error;
      lastError = error;
    }
    const dueMs = performance.now() + everyMs;
    await new Promise((resolve) => setTimeout(resolve, everyMs));
    untilMs += performance.now() - dueMs;
  }
  const cause = lastError instanceof Error ? `: ${lastError.message}` : '';
  throw new Error(`Waited ${timeoutMs} ms in vain for ${what}${cause}`);
}

/**
 * Repeats `check` until it throws nothing, for a test that must tell a prompt reaction from the work of a later timer.
 * The limit must be shorter than that timer. It omits the time in which this process computes or waits for a core.
 */
export async function expectWithin(limitMs: number, check: () => unknown): Promise<void> {
  const idleMs = () => eventLoopUtilization().idle;
  const untilMs = idleMs() + limitMs;
  for (;;) {
    try {
      await check();
      return;
    } catch (error) {
      if (idleMs() >= untilMs) throw error;
    }
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}
