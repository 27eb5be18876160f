import type { ViewUpdate } from './view.ts';

/** A view that is slow or fails delays the others only so long. */
const longestWaitMs = 500;

/**
 * The views of a page are separate requests. Their new values wait for each other, so that a headline does not count
 * instances that the list below it no longer has.
 */
export class Together {
  readonly #show: (updates: readonly ViewUpdate[]) => void;
  /** The latest revision of each view that has one. */
  readonly #revisions = new Map<string, number>();
  readonly #waiting = new Map<string, ViewUpdate>();
  /** The revision that all views have to reach. It stays while they wait, because the registry may never stop changing. */
  #dueRevision = 0;
  #timer: ReturnType<typeof setTimeout> | undefined;

  constructor(show: (updates: readonly ViewUpdate[]) => void) {
    this.#show = show;
  }

  add(update: ViewUpdate): void {
    const { key } = update;
    const revision = update.type === 'loaded' ? update.loaded.revision : null;
    // Somebody waits for the first value of a view.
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
    else this.#timer ??= setTimeout(() => this.#showWaiting(), longestWaitMs);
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
