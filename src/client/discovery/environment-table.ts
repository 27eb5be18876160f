import { stepsOf } from '../../shared/model/selector/reach.ts';
import type { Environment, InstanceRecord } from '../../shared/replicated/records.ts';
import type { RecordChange } from './change-feed.ts';
import { InstanceTable } from './instance-table.ts';
import { environmentOf } from './own-environment.ts';

/** The environment of a view. */
export interface ViewScope {
  readonly environment: Environment;
  /** Returns the environment that the view would reach without its filter, if the filter can hide instances. */
  reachedUnfiltered(name: string): Environment | undefined;
}

/**
 * Keeps the instances that a view in an environment uses. A change costs the same in a service of any size, unless the
 * view begins or ends a fallback for that service.
 */
export class EnvironmentTable {
  readonly shown = new InstanceTable();
  readonly #all: InstanceTable;
  readonly #scope: ViewScope;
  readonly #steps: readonly Environment[];
  /** A service has an entry while it has instances in one of the steps, even hidden ones. */
  readonly #services = new Map<string, { readonly reached: Environment; readonly counts: readonly number[] }>();

  /** @param all the instances that match the view's filter. Call `update` after each change of this table. */
  constructor(all: InstanceTable, scope: ViewScope) {
    this.#all = all;
    this.#scope = scope;
    this.#steps = stepsOf(scope.environment);
    for (const name of all.names) {
      this.update(
        name,
        all.get(name).map((after) => ({ before: null, after })),
      );
    }
  }

  /** Returns `undefined` if the view falls back to the service's instances without an environment. */
  reachedOf(name: string): Environment | undefined {
    return this.#services.get(name)?.reached;
  }

  /** Takes the changes of one service, and returns the resulting changes of `shown`. */
  update(name: string, differences: readonly RecordChange[]): RecordChange[] {
    const earlier = this.#services.get(name);
    const counts = this.#steps.map((step, at) => {
      const countOf = (record: InstanceRecord | null) => Number(record !== null && environmentOf(record) === step);
      const known = earlier?.counts[at] ?? 0;
      return differences.reduce((count, { before, after }) => count + countOf(after) - countOf(before), known);
    });
    const unfiltered = this.#scope.reachedUnfiltered(name);
    const reached = this.#steps.find((step, at) => counts[at] !== 0 || step === unfiltered);
    if (reached) this.#services.set(name, { reached, counts });
    else this.#services.delete(name);
    const changed = differences.flatMap(({ before, after }) => after ?? before ?? []);
    const ids = new Set([...changed, ...(reached === earlier?.reached ? [] : this.#all.get(name))].map(({ id }) => id));
    return [...ids].flatMap((id) => {
      const [before, record] = [this.shown.find(name, id), this.#all.find(name, id)];
      const after = record && environmentOf(record) === reached ? record : null;
      if (after) this.shown.set(after);
      else this.shown.delete(name, id);
      return before === after ? [] : [{ before, after }];
    });
  }
}
