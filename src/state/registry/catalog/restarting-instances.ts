import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';

/** Indexes the instances whose drain a run holds, so that a registration need not search its whole service for them. */
export class RestartingInstances {
  readonly #ids = new Map<string, Set<string>>();

  idsOf(service: string): Iterable<string> {
    return this.#ids.get(service) ?? [];
  }

  add({ registration, maintenance }: InstanceHeader): void {
    if (!maintenance?.run) return;
    const { name, id } = registration;
    this.#ids.set(name, (this.#ids.get(name) ?? new Set<string>()).add(id));
  }

  remove({ registration, maintenance }: InstanceHeader): void {
    const ids = maintenance?.run && this.#ids.get(registration.name);
    if (ids?.delete(registration.id) && ids.size === 0) this.#ids.delete(registration.name);
  }
}
