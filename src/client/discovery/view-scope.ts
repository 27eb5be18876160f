import type { Caller } from '../../shared/model/selector/caller.ts';
import type { CallerOf } from './own-caller.ts';

/** Knows who asks in a view. */
export class ViewScope {
  readonly #callerOf: CallerOf;
  /** The field `caller` of the records. It is the same for all services, but only some records have it. */
  told: string | undefined;

  constructor(callerOf: CallerOf) {
    this.#callerOf = callerOf;
  }

  get caller(): Caller | undefined {
    return this.#callerOf(this.told);
  }

  /** The caller without what members report. It decides which further environment the watch must name. */
  get own(): Caller | undefined {
    return this.#callerOf();
  }
}
