import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { systemFacilities } from '../calls/facilities.ts';
import type { ServiceView } from '../discovery/service-view.ts';

/** A call that can do without a read waits at most this long for the registry. */
export const readMs = 3_000;

/** The pauses after a read without news, and after one that has failed. They keep an outage from slowing many calls. */
const quietMs = 10_000;
const quietAfterErrorMs = 60_000;

type Records = readonly InstanceRecord[];

/**
 * Reads the instances of one service from the registry before a call fails. A view can be behind without knowing it:
 * for a moment after each change, and for many seconds after a freeze of its process.
 */
export class Rereading {
  /** The result of a read stands in for the list of the view until the view has changed. */
  #news: { readonly viewed: Records; readonly records: Records } | undefined;
  #reading: Promise<Records | undefined> | undefined;
  #quietUntilMs = Number.NEGATIVE_INFINITY;

  latest(viewed: Records): Records {
    if (this.#news && this.#news.viewed !== viewed) this.#news = undefined;
    return this.#news?.records ?? viewed;
  }

  /** Returns the instances if the registry has responded. Calls at the same time share one read. It never rejects. */
  async read(view: ServiceView, name: string): Promise<Records | undefined> {
    if (systemFacilities.monotonicMs() < this.#quietUntilMs) return undefined;
    this.#reading ??= this.#read(view, name).finally(() => {
      this.#reading = undefined;
    });
    return this.#reading;
  }

  async #read(view: ServiceView, name: string): Promise<Records | undefined> {
    try {
      const viewed = view.get(name);
      const known = new Set(this.latest(viewed).map(keyOf));
      const records = await view.readAgain(name, readMs);
      // Without a new instance, the view knows best. It keeps instances while a registry that has lost its data lists none.
      const hasNews = records.some((record) => !known.has(keyOf(record)));
      this.#news = hasNews ? { viewed, records } : undefined;
      if (!hasNews) this.#quietUntilMs = systemFacilities.monotonicMs() + quietMs;
      return this.latest(view.get(name));
    } catch {
      this.#quietUntilMs = systemFacilities.monotonicMs() + quietAfterErrorMs;
      return undefined;
    }
  }
}

function keyOf({ id, lease_id, interfaces, status, draining }: InstanceRecord): string {
  return JSON.stringify([id, lease_id, interfaces, status, Boolean(draining)]);
}
