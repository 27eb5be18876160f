import type { Clock } from '../../base/clock.ts';
import type { Scheduler } from '../../base/runtime/scheduler.ts';
import { SharedWork } from '../../base/runtime/shared-work.ts';
import type { Sliced } from '../../base/slices.ts';
import type { RegistryState } from '../../registry/registry-state.ts';

export interface Made<T> {
  readonly value: T;
  readonly revision: number;
}

/** A result that takes a while to make: made once for each revision, for all who ask for it. */
export class SharedRead<T> {
  readonly #clock: Clock;
  readonly #work: SharedWork<number>;
  readonly #maxAgeMs: number;
  #latest: (Made<T> & { readonly madeMs: number }) | null = null;

  /** @param maxAgeMs after which it is made again for the same revision: time alone can change it */
  constructor(
    state: () => RegistryState,
    making: (state: RegistryState) => Sliced<Made<T>>,
    scheduler: Scheduler,
    clock: Clock,
    maxAgeMs = Number.POSITIVE_INFINITY,
  ) {
    this.#clock = clock;
    this.#maxAgeMs = maxAgeMs;
    this.#work = new SharedWork(
      async () => {
        const atMs = clock.monotonicMs();
        const isCurrent = this.#latest?.revision === state().position.revision && this.#ageMs() < maxAgeMs;
        if (!this.#latest || !isCurrent) {
          this.#latest = { ...(await scheduler.inSlices(making(state()))), madeMs: atMs };
        }
        return atMs;
      },
      () => scheduler.end(),
    );
  }

  /** @returns a time at which `latest` was up to date */
  refresh(): Promise<number> {
    return this.#work.result();
  }

  /** After `refresh`. Do not keep it while you wait: it can take megabytes, and each revision has another one. */
  get latest(): Made<T> {
    if (!this.#latest) throw new Error('A shared read was used before it was made.');
    return this.#latest;
  }

  /** Waits until the latest result is as old as it may become: for long polls, of which each change would end many. */
  async untilOld(): Promise<void> {
    const leftMs = this.#maxAgeMs - this.#ageMs();
    if (leftMs > 0) await new Promise<void>((resolve) => this.#clock.after(leftMs, resolve));
  }

  #ageMs(): number {
    return this.#latest ? this.#clock.monotonicMs() - this.#latest.madeMs : Number.POSITIVE_INFINITY;
  }
}
