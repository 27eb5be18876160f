import type { TargetContext } from './target.ts';

/** Measures the time since events in the registry. A wall clock that is behind cannot lengthen a wait for such a time. */
export class Ages {
  readonly #context: TargetContext;
  /** The time of each event on the monotonic clock, by its timestamp. */
  readonly #atMs = new Map<string, number>();

  constructor(context: TargetContext) {
    this.#context = context;
  }

  msSince(at: string): number {
    const { facilities, wallMs } = this.#context;
    const nowMs = facilities.monotonicMs();
    return nowMs - this.#atMs.getOrInsertComputed(at, () => nowMs - Math.max(0, wallMs() - Date.parse(at)));
  }
}
