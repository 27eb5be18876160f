import { Queue } from '../../../shared/base/queue.ts';
import type { RegistryEvent } from '../../../shared/replicated/machine.ts';
import { type Change, eventIn } from '../../../state/registry/catalog/status-runs.ts';
import type { MassRestarts } from '../mass-restarts.ts';
import { OmittedEvent } from '../omitted-events.ts';
import { placesOf } from './archive-pages.ts';

/** The events that wait to be stored. Their revisions are consecutive, and a run stands here once for each of its events. */
export class WaitingEvents {
  readonly #changes = new Queue<Change>();
  #firstRevision = 0;

  get length(): number {
    return this.#changes.length;
  }

  slice(start = 0, end = this.length): RegistryEvent[] {
    return this.#changes.slice(start, end).map((change, at) => eventIn(change, this.#firstRevision + start + at));
  }

  /** Returns the first events as the disk gets them, as far as they fit into this many places of a page. */
  forPage(places: number, omitted: Pick<MassRestarts, 'has'>): RegistryEvent[] {
    const events: RegistryEvent[] = [];
    let left = places;
    for (let change = this.#changes.at(0); change; change = this.#changes.at(events.length)) {
      const revision = this.#firstRevision + events.length;
      const event = omitted.has(revision) ? new OmittedEvent(revision, change.atMs) : eventIn(change, revision);
      left -= placesOf(event);
      if (left < 0) break;
      events.push(event);
    }
    return events;
  }

  /** Returns how many of the first events include at most this many changes of status that are not omitted. */
  countWithStatuses(statuses: number, omitted: Pick<MassRestarts, 'has'>): number {
    let count = 0;
    for (let left = statuses; count < this.length && left > 0; count++)
      if (this.#changes.at(count)?.type === 'status' && !omitted.has(this.#firstRevision + count)) left--;
    return count;
  }

  /** Adds the events of a change from one revision up to another. */
  push(change: Change, firstRevision: number, lastRevision: number): void {
    if (this.length === 0) this.#firstRevision = firstRevision;
    for (let count = lastRevision - firstRevision; count >= 0; count--) this.#changes.push(change);
  }

  remove(count: number): void {
    this.#changes.remove(count);
    this.#firstRevision += count;
  }
}
