import type { Environment, InstanceRecord } from '../../model/records.ts';
import type { RecordChange } from './change-feed.ts';
import { InstanceTable } from './instance-table.ts';
import { isIn, isUsed } from './own-environment.ts';

/** The environment of a view. */
export interface ViewScope {
  readonly environment: Environment;
  /** Whether the service has instances in the environment that the view's filter may hide. */
  hasHidden(name: string): boolean;
}

/**
 * Keeps the instances that a view in an environment uses. A change costs the same in a service of any size, unless the
 * service gets its first instance in the environment, or loses its last one.
 */
export class EnvironmentTable {
  readonly shown = new InstanceTable();
  readonly #all: InstanceTable;
  readonly #scope: ViewScope;
  /** The number of instances in the environment. A service has an entry while it has such instances, even hidden ones. */
  readonly #own = new Map<string, number>();

  /** @param all the instances that match the view's filter. Call `update` after each change of this table. */
  constructor(all: InstanceTable, scope: ViewScope) {
    this.#all = all;
    this.#scope = scope;
    for (const name of all.names) {
      this.update(
        name,
        all.get(name).map((after) => ({ before: null, after })),
      );
    }
  }

  /** Takes the changes of one service, and returns the resulting changes of `shown`. */
  update(name: string, differences: readonly RecordChange[]): RecordChange[] {
    const { environment } = this.#scope;
    const countOf = (record: InstanceRecord | null) => Number(record !== null && isIn(record, environment));
    const hadOwn = this.#own.has(name);
    let count = this.#own.get(name) ?? 0;
    for (const { before, after } of differences) count += countOf(after) - countOf(before);
    const hasOwn = count > 0 || this.#scope.hasHidden(name);
    if (hasOwn) this.#own.set(name, count);
    else this.#own.delete(name);
    const changed = differences.flatMap(({ before, after }) => after ?? before ?? []);
    const ids = new Set([...changed, ...(hasOwn === hadOwn ? [] : this.#all.get(name))].map(({ id }) => id));
    return [...ids].flatMap((id) => {
      const [before, record] = [this.shown.find(name, id), this.#all.find(name, id)];
      const after = record && isUsed(record, environment, hasOwn) ? record : null;
      if (after) this.shown.set(after);
      else this.shown.delete(name, id);
      return before === after ? [] : [{ before, after }];
    });
  }
}
