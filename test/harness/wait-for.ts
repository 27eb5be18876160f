/** How long a test waits for a condition. Vitest's default of one second is too short on a busy machine. */
export const patienceMs = 30_000;

/**
 * Repeats `look` until it returns something, and ignores its errors meanwhile. `false` would count, so its type is excluded.
 * The timeout grows by the time that a busy machine lets this process wait.
 */
export async function waitFor<T extends true | string | number | object | null>(
  look: () => Promise<T | undefined> | T | undefined,
  options: { readonly timeoutMs: number; readonly what: string; readonly everyMs?: number },
): Promise<T> {
  const { everyMs = 50 } = options;
  let untilMs = performance.now() + options.timeoutMs;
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
  throw new Error(`Waited ${options.timeoutMs} ms in vain for ${options.what}${cause}`);
}
