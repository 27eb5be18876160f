import type { GroupedWatchQuery } from '../../shared/model/queries/grouped-watch.ts';
import type { WatchEvent } from '../../shared/model/results.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
import { Ending } from '../calls/ending.ts';
import { sleep } from '../calls/facilities.ts';
import type { RegistryCalls } from '../calls/registry-calls.ts';
import { visibilityIn } from '../calls/watch-position.ts';
import { ReportedRecords } from './reported-records.ts';

/** The pause before a new watch is opened after the previous watch has failed. */
export const againMs = 500;

/**
 * The watch gets at least this timeout, even if the caller waits for less. A member has half of it for its first
 * response.
 */
const minWaitMs = 2_000;

export interface WatchListener {
  /** The watch asks for the whole state, which no event `compacted` announces. */
  beginState(): void;
  take(event: WatchEvent): void;
  /** The connection has broken, and the watch continues by itself. */
  interrupt(error?: unknown): void;
  /** An error has ended the watch. Returns whether a new watch is opened. */
  survive(error: unknown): boolean;
}

/** Keeps the watch of a view open, and resumes each new watch where the previous one has ended. */
export class ViewWatch {
  readonly #calls: RegistryCalls;
  #filter: InstanceFilter;
  readonly #timeoutMs: number;
  readonly #reported = new ReportedRecords();
  /** The revision at which a new watch resumes; `null` while the watch needs the whole state. */
  #position: number | null = null;
  #visibility: string | undefined;
  /** It is aborted when the filter changes. */
  #ofFilter = new AbortController();

  /** @param waitMs how long the caller waits for the view */
  constructor(calls: RegistryCalls, filter: InstanceFilter, waitMs: number) {
    this.#calls = calls;
    this.#filter = filter;
    this.#timeoutMs = Math.min(calls.timeoutMs, Math.max(minWaitMs, waitMs));
  }

  get filter(): InstanceFilter {
    return this.#filter;
  }

  /** The visibility of the last complete state. It changes only after the listener has taken the next one. */
  get visibility(): string | undefined {
    return this.#visibility;
  }

  /** Begins again with the whole state, at once and with another filter. */
  restart(filter: InstanceFilter): void {
    const earlier = this.#ofFilter;
    this.#ofFilter = new AbortController();
    this.#filter = filter;
    this.#position = null;
    earlier.abort();
  }

  /** Runs until the signal is aborted or the listener gives up. The promise never rejects. */
  async run(listener: WatchListener, signal: AbortSignal): Promise<void> {
    while (!signal.aborted) {
      const ending = new Ending([signal, this.#ofFilter.signal], undefined);
      try {
        await this.#follow(listener, ending.signal);
      } catch (error) {
        if (!ending.signal.aborted && !listener.survive(error)) return ending.release();
      }
      await sleep(this.#calls.facilities, againMs, ending.signal);
      ending.release();
    }
  }

  async #follow(listener: WatchListener, signal: AbortSignal): Promise<void> {
    if (this.#position === null) {
      this.#reported.clear();
      listener.beginState();
    }
    for await (const event of this.#calls.watch(this.#query(), {
      signal,
      timeoutMs: this.#timeoutMs,
      knownVisibility: this.#visibility,
      onInterrupted: (error) => listener.interrupt(error),
    })) {
      if (signal.aborted) return;
      const events = this.#reported.take(event);
      if (!events) {
        this.#position = null;
        return;
      }
      for (const each of events) this.#deliver(each, listener);
    }
  }

  #query(): GroupedWatchQuery {
    const start = this.#position === null ? { initial: true } : { from: this.#position };
    return { ...this.#filter, ...start, grouped: true };
  }

  #deliver(event: WatchEvent, listener: WatchListener): void {
    listener.take(event);
    if (event.type === 'synced') this.#visibility = visibilityIn(event);
    if (event.type !== 'compacted' && event.type !== 'current') this.#position = event.revision;
  }
}
