import type { ProjectedState } from '../../projections/roster/projected-state.ts';
import type { Clock } from '../../shared/base/clock.ts';
import { delay } from '../../shared/base/clock.ts';
import { RecentMap } from '../../shared/base/recent-map.ts';
import { SharedWork } from '../../shared/base/runtime/shared-work.ts';
import type { Sliced } from '../../shared/base/slices.ts';
import { isExpectation } from '../../shared/model/causes/disturbances.ts';
import type { MemberContext } from '../context/member-context.ts';

export interface Made<T> {
  readonly value: T;
  readonly revision: number;
}

/** Caches an expensive read. The result is computed once for each revision, and shared by all callers. */
export class SharedRead<T> {
  readonly #clock: Clock;
  readonly #work: SharedWork<number>;
  readonly #maxAgeMs: number;
  #latest: (Made<T> & { readonly madeMs: number }) | null = null;
  /** The latest `expect` that the result reflects. That command changes verdicts without a new revision. */
  #expectation: number | undefined;

  /**
   * @param maxAgeMs the age at which a result that depends on the time is computed again, even for the same revision
   */
  constructor(
    context: MemberContext,
    making: (state: ProjectedState) => Sliced<Made<T>>,
    maxAgeMs = Number.POSITIVE_INFINITY,
  ) {
    const { scheduler } = context;
    const { clock } = context.facilities;
    this.#clock = clock;
    this.#maxAgeMs = maxAgeMs;
    this.#work = new SharedWork(
      async () => {
        const atMs = clock.monotonicMs();
        const isCurrent = this.#latest?.revision === context.state.position.revision && this.#ageMs() < maxAgeMs;
        const expectation = context.state.clusterEvents().findLast(isExpectation)?.number;
        if (!this.#latest || !isCurrent || expectation !== this.#expectation) {
          this.#latest = { ...(await scheduler.inSlices(making(context.state))), madeMs: atMs };
          this.#expectation = expectation;
        }
        return atMs;
      },
      () => scheduler.end(),
    );
  }

  /**
   * Computes the result again if it is outdated. After a timeout, the work continues for the other callers.
   * @returns a monotonic time at which `latest` was up to date, or `null` after the timeout
   */
  refresh(timeoutMs: number): Promise<number | null> {
    return new Promise((resolve, reject) => {
      const cancel = this.#clock.after(timeoutMs, () => resolve(null));
      void this.#work.result().then(resolve, reject).finally(cancel);
    });
  }

  /**
   * The most recent result. Call `refresh` first. Do not keep the result across an `await`, because it can take
   * megabytes and each revision has its own.
   */
  get latest(): Made<T> {
    if (!this.#latest) throw new Error('SharedRead.latest was read before the first refresh().');
    return this.#latest;
  }

  /**
   * Waits until the latest result has reached `maxAgeMs`. Long polls use this, so that not every change causes a new
   * computation.
   */
  async untilOld(): Promise<void> {
    const leftMs = this.#maxAgeMs - this.#ageMs();
    if (leftMs > 0) await delay(this.#clock, leftMs);
  }

  #ageMs(): number {
    return this.#latest ? this.#clock.monotonicMs() - this.#latest.madeMs : Number.POSITIVE_INFINITY;
  }
}

/** Each result can take megabytes, so only the environments that were read last keep theirs. */
const maxEnvironments = 8;

/** Returns the shared read of a report on one environment, or on all of them. */
export type ByEnvironment<T> = (environment: string | undefined) => SharedRead<T>;

export function byEnvironment<T>(create: ByEnvironment<T>): ByEnvironment<T> {
  const [ofAll, recent] = [create(undefined), new RecentMap<string, SharedRead<T>>(maxEnvironments)];
  return (environment) => {
    if (environment === undefined) return ofAll;
    const read = recent.get(environment) ?? create(environment);
    recent.set(environment, read);
    return read;
  };
}
