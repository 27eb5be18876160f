import type { ViewUpdate } from './view.ts';

/** A slow or failing query delays the new values of the other queries by at most this time. */
const maxWaitMs = 500;

/**
 * Shows the new values of a page's views (API queries) at the same moment. Each view is a separate request, and without
 * this class a headline could count instances that the list below it no longer has.
 */
export class Together {
  readonly #show: (updates: readonly ViewUpdate[]) => void;
  /** Maps the key of each view to the revision of its latest value. Views without revisions have no entry. */
  readonly #revisions = new Map<string, number>();
  readonly #waiting = new Map<string, ViewUpdate>();
  /**
   * All views must reach this revision before the waiting values are shown. It is not raised during the wait, because
   * the registry may never stop changing.
   */
  #dueRevision = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(show: (updates: readonly ViewUpdate[]) => void) {
    this.#show = show;
  }

  add(update: ViewUpdate): void {
    const { key } = update;
    const revision = update.type === 'loaded' ? update.loaded.revision : null;
    // Only later values of a view wait for the other views. The first value is shown at once, because the user waits
    // for it.
    if (update.type === 'loaded' && revision && this.#revisions.has(key)) {
      if (this.#waiting.size === 0) this.#dueRevision = update.dueRevision ?? 0;
      this.#waiting.set(key, update);
    } else {
      this.remove(key);
      this.#show([update]);
    }
    if (revision) this.#revisions.set(key, revision);
    if (this.#waiting.size === 0) return;
    if (Math.min(...this.#revisions.values()) >= this.#dueRevision) this.#showWaiting();
    else this.#timer ??= setTimeout(() => this.#showWaiting(), maxWaitMs);
  }

  remove(key: string): void {
    this.#revisions.delete(key);
    this.#waiting.delete(key);
  }

  #showWaiting(): void {
    clearTimeout(this.#timer);
    this.#timer = undefined;
    const updates = [...this.#waiting.values()];
    this.#waiting.clear();
    this.#show(updates);
  }
}
