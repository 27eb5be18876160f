import type { CopyAge } from '../../../shared/model/results.ts';
import { datacenterOf, localDatacenter } from '../../../shared/replicated/datacenters.ts';
import type { InstanceFilter } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { MemberContext } from '../../context/member-context.ts';
import { ChosenRegions } from './chosen-regions.ts';

/** Decides when a watch reports the ages of the copies that it covers. A copy grows old without any event. */
export class CopyAgeReports {
  readonly #context: MemberContext;
  readonly #filter: InstanceFilter;
  readonly #everyMs: number;
  readonly #isLocal: boolean;
  #reportedAtMs = Number.NEGATIVE_INFINITY;
  #reported: readonly CopyAge[] = [];

  /** @param filter must be normalized */
  constructor(context: MemberContext, filter: InstanceFilter, everyMs: number) {
    this.#context = context;
    this.#filter = filter;
    this.#everyMs = everyMs;
    this.#isLocal = datacenterOf(filter) === localDatacenter;
  }

  /** True if the latest report is too old or lacks a region. A busy watch then needs an extra `progress` event. */
  get isDue(): boolean {
    if (this.#isLocal) return false;
    const isOld = this.#context.nowMs() - this.#reportedAtMs >= this.#everyMs;
    return this.#ages().some(
      ({ datacenter }) => isOld || !this.#reported.some((each) => each.datacenter === datacenter),
    );
  }

  /** Returns the field `copy_ages` for an event. The field is absent if the watch covers no copy. */
  take(): { readonly copy_ages?: readonly CopyAge[] } {
    if (this.#isLocal) return {};
    this.#reportedAtMs = this.#context.nowMs();
    this.#reported = this.#ages();
    return this.#reported.length === 0 ? {} : { copy_ages: this.#reported };
  }

  #ages(): readonly CopyAge[] {
    return new ChosenRegions(this.#context.state, this.#filter).copyAges;
  }
}
