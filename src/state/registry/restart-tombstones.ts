import { GroupedSets } from '../../shared/replicated/collections/grouped-sets.ts';
import type { Tombstone } from '../../shared/replicated/machine.ts';

/** Indexes the tombstones that keep the drain of a restart. They do not age, so a service can have thousands. */
export class RestartTombstones {
  readonly #byService = new GroupedSets<Tombstone>();
  readonly #withRun = new GroupedSets<Tombstone>();
  readonly #byRun = new GroupedSets<Tombstone>();
  readonly #byPlace = new GroupedSets<Tombstone>();

  /** Returns the tombstones with the oldest first. */
  of(service: string): ReadonlySet<Tombstone> {
    return this.#byService.of(service);
  }

  hasAnyRun(service: string): boolean {
    return this.#withRun.of(service).size > 0;
  }

  ofRun(service: string, run: string): ReadonlySet<Tombstone> {
    return this.#byRun.of(`${service} ${run}`);
  }

  /** Only the drain of a run has a place. */
  at(service: string, place: string): ReadonlySet<Tombstone> {
    return this.#byPlace.of(`${service} ${place}`);
  }

  change(how: 'add' | 'delete', tombstone: Tombstone): void {
    const { name, drain } = tombstone;
    if (!drain) return;
    this.#byService[how](name, tombstone);
    if (!drain.settings.run) return;
    this.#withRun[how](name, tombstone);
    this.#byRun[how](`${name} ${drain.settings.run.id}`, tombstone);
    if (drain.place) this.#byPlace[how](`${name} ${drain.place}`, tombstone);
  }
}
