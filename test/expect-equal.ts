import { isDeepStrictEqual } from 'node:util';
import { expect } from 'vitest';

/** This is a much faster `expect(actual).toEqual(expected)`, for tests with thousands of comparisons. */
export function expectEqual(actual: unknown, expected: unknown): void {
  if (!isDeepStrictEqual(actual, expected)) expect(actual).toEqual(expected);
}
