import type { Watch } from './watch.ts';

/** No service has this name. It stands for all services. */
const anyService = '*';

/** Knows which watches want to hear of a change of the claims on a service, and which changes they have not heard of yet. */
export class ClaimSubscriptions {
  readonly #byService = new Map<string, Set<Watch>>();
  /** The services whose claims have changed, each with the revision at that time, oldest first. */
  readonly #news = new Map<string, number>();

  add(watch: Watch): void {
    for (const service of watch.filter.services ?? [anyService])
      this.#byService.set(service, (this.#byService.get(service) ?? new Set()).add(watch));
  }

  remove(watch: Watch): void {
    for (const service of watch.filter.services ?? [anyService]) {
      const watches = this.#byService.get(service);
      if (watches?.delete(watch) && watches.size === 0) this.#byService.delete(service);
    }
  }

  get hasNews(): boolean {
    return this.#news.size > 0;
  }

  /** The services that some watch names. */
  get namedServices(): string[] {
    return [...this.#byService.keys()].filter((service) => service !== anyService);
  }

  announce(service: string, revision: number): void {
    if (!this.#byService.has(service) && !this.#byService.has(anyService)) return;
    this.#news.delete(service);
    this.#news.set(service, revision);
  }

  /** Takes the oldest change if it happened at or before a revision, and returns its service. */
  takeUpTo(revision: number): string | undefined {
    for (const [service, changedAt] of this.#news) {
      if (changedAt > revision) return undefined;
      this.#news.delete(service);
      return service;
    }
    return undefined;
  }

  *watchesOf(service: string): Iterable<Watch> {
    yield* this.#byService.get(service) ?? [];
    yield* this.#byService.get(anyService) ?? [];
  }
}
