import type { WatchedRecord } from '../../shared/model/results.ts';
import { boundaryOfCaller, type Caller } from '../../shared/model/selector/caller.ts';
import type { Placed } from '../../shared/model/selector/reach.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { RecordChange } from './change-feed.ts';
import type { CallerOf } from './own-caller.ts';
import { filterOfHidden } from './own-environment.ts';
import { PlacedCounts } from './placed-counts.ts';

/** A view without a caller, which reports each of its changes. */
export interface SecondView {
  readonly revision: number | null;
  readonly lastError: unknown;
  ready(): Promise<unknown>;
  close(): void;
}

export interface ScopeOwner {
  openSecondView(filter: InstanceFilter, report: (difference: RecordChange) => void): SecondView;
  /** Chooses the instances of one service again, or those of all services. */
  review(name?: string): void;
}

/** Knows who asks in a view, and which instances the view's filter hides (see `filterOfHidden`). */
export class ViewScope {
  readonly #filter: InstanceFilter;
  readonly #callerOf: CallerOf;
  readonly #owner: ScopeOwner;
  /** The field `caller` of the records. It is the same for all services, but only some records have it. */
  told: string | undefined;
  #second: { readonly view: SecondView; readonly caller: Caller } | undefined;
  readonly #hidden = new Map<string, PlacedCounts>();

  constructor(filter: InstanceFilter, callerOf: CallerOf, owner: ScopeOwner) {
    this.#filter = filter;
    this.#callerOf = callerOf;
    this.#owner = owner;
  }

  get caller(): Caller | undefined {
    return this.#callerOf(this.told);
  }

  /** The caller without what members report. It decides which further environment the watch must name. */
  get own(): Caller | undefined {
    return this.#callerOf();
  }

  /** The environment of the client's own setting. */
  get setting(): Environment | undefined {
    return boundaryOfCaller(this.own);
  }

  get lastError(): unknown {
    return this.#second?.view.lastError;
  }

  /** Takes the field `caller` of a record. */
  tell(caller: string | undefined): void {
    if (caller === undefined || caller === this.told) return;
    this.told = caller;
    this.#owner.review();
  }

  hiddenOf(name: string): readonly Placed[] {
    return this.#hidden.get(name)?.kinds ?? [];
  }

  /**
   * Opens a second view if a hidden instance could take the place of this record. Most views never need one.
   * @returns a promise if the view must not take the record yet
   */
  prepare(record: WatchedRecord): Promise<unknown> | undefined {
    const caller = this.#callerOf(record.caller ?? this.told);
    const filter = caller && caller !== this.#second?.caller && filterOfHidden(this.#filter, caller, [record]);
    if (filter) {
      this.#second?.view.close();
      this.#hidden.clear();
      this.#second = { caller, view: this.#owner.openSecondView(filter, (difference) => this.#takeHidden(difference)) };
    }
    return this.#second?.view.revision === null ? this.#second.view.ready() : undefined;
  }

  #takeHidden(difference: RecordChange): void {
    const name = (difference.after ?? difference.before)?.name ?? '';
    const counts = this.#hidden.get(name) ?? new PlacedCounts();
    counts.take(difference);
    if (counts.kinds.length > 0) this.#hidden.set(name, counts);
    else this.#hidden.delete(name);
    this.#owner.review(name);
  }
}
