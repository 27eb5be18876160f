/** This member reached a state that the protocol rules out. It must stop before it sends anything to other members. */
export class InvariantError extends Error {
  override readonly name = 'InvariantError';
}

/**
 * Asserts a condition, even in production: continuing with a broken invariant can lose acknowledged data, while
 * stopping cannot.
 * @throws InvariantError
 */
export function invariant(condition: boolean, message: string | (() => string)): asserts condition {
  if (!condition) throw new InvariantError(typeof message === 'string' ? message : message());
}
