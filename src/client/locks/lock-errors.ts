/** The lock was still taken when `waitMs` was over. */
export class LockNotAcquiredError extends Error {
  override readonly name = 'LockNotAcquiredError';
  /** The owner of the claim that had the lock, or `null` if the registry named none. */
  readonly holder: string | null;

  constructor(lock: string, holder: string | undefined) {
    const why = holder === undefined ? 'the registry has not granted it yet' : `it is held by ${holder}`;
    super(`The lock "${lock}" was not acquired: ${why}.`);
    this.holder = holder ?? null;
  }
}

/** The reason with which the signal of a lock or of a leadership is aborted, unless the program gave it up itself. */
export class LockLostError extends Error {
  override readonly name = 'LockLostError';
}
