import type { ReportGuard } from '../../shared/base/report-guard.ts';
import { type Sliced, slice } from '../../shared/base/slices.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { RegistryEvent } from '../../shared/replicated/machine.ts';
import { isRemoval } from './observations.ts';
import type { Vacancy } from './roster.ts';
import { Rosters } from './rosters.ts';

/** Builds the rosters of an earlier time, from the instances of that time and the events that followed. */
export class Replay {
  readonly #listed = new Map<string, Map<string, InstanceHeader>>();
  readonly rosters: Rosters;

  constructor(guard?: ReportGuard) {
    this.rosters = new Rosters((service) => this.#listed.get(service)?.values() ?? [], guard);
  }

  /** @param initial the instances that the service had before its first event */
  *beginning(service: string, initial: Iterable<InstanceHeader>, atMs: number): Sliced<void> {
    const listed = new Map<string, InstanceHeader>();
    for (const instance of initial) {
      if (slice.isOver()) yield;
      listed.set(instance.registration.id, instance);
    }
    this.#listed.set(service, listed);
    yield* this.rosters.seeding(service, atMs);
  }

  /** @returns the vacancy that the event has closed */
  take(event: RegistryEvent): Vacancy | undefined {
    const { name, id } = event.instance.registration;
    if (isRemoval(event)) this.#listed.get(name)?.delete(id);
    else this.#listed.get(name)?.set(id, event.instance);
    this.rosters.pass(event.atMs);
    return this.rosters.take(event);
  }
}
