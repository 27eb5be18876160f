import { z } from 'zod';

export const flag = z.boolean('must be true or false');

const countProblem = 'must be a whole number that is not negative';
export const count = z.int(countProblem).min(0, countProblem);

export function wholeFrom(least: number, most: number): z.ZodInt {
  const problem = `must be a whole number from ${least} to ${most}`;
  return z.int(problem).min(least, problem).max(most, problem);
}

/** Uses `text` as the error message for a value that is not an object. `parseWith` words the error for unknown keys. */
export function objectError(text: string) {
  return { error: (issue: { readonly code: string }) => (issue.code === 'unrecognized_keys' ? undefined : text) };
}
