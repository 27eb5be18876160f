/** The parts of a member that follow the replicated state without deciding it. */
export const guardedParts = ['roster', 'journal', 'history', 'listeners', 'status', 'metrics'] as const;

export type GuardedPart = (typeof guardedParts)[number];

export interface GuardedError {
  readonly part: GuardedPart;
  /** The first error of this part since the last `take`. */
  readonly error: unknown;
  /** The service that the first error concerns, if there is one. */
  readonly service: string | undefined;
  count: number;
}

/**
 * Collects the errors of code that only follows the replicated state. All members run that code on the same log, so an
 * error that escaped would stop all of them at the same entry, and again at each start. The caller must leave its part
 * usable, for example by emptying it.
 */
export class ReportGuard {
  /** Only tests set this function, so that a caught error still fails them. */
  static inspect: ((part: GuardedPart, error: unknown) => void) | undefined;
  readonly #errors = new Map<GuardedPart, GuardedError>();

  caught(part: GuardedPart, error: unknown, service?: string): void {
    const known = this.#errors.get(part);
    if (known) known.count++;
    else this.#errors.set(part, { part, error, service, count: 1 });
    ReportGuard.inspect?.(part, error);
  }

  /** @returns the result of the work, or `undefined` if it has thrown an error */
  run<T>(part: GuardedPart, work: () => T): T | undefined {
    try {
      return work();
    } catch (error) {
      this.caught(part, error);
      return undefined;
    }
  }

  /** Returns the errors since the last call, with one item for each part. */
  take(): GuardedError[] {
    const errors = [...this.#errors.values()];
    this.#errors.clear();
    return errors;
  }
}
