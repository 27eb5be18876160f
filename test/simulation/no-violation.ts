import { expect } from 'vitest';
import { describeViolation, replayCommand } from './replay.ts';
import type { simulate } from './run.ts';

/** A failure prints the command that replays the seed. */
export function expectNoViolation(seed: number, result: Awaited<ReturnType<typeof simulate>>): void {
  expect(result.violation, `${describeViolation(result)}\nreplay it with: ${replayCommand(seed)}`).toBeNull();
}
