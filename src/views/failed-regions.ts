import { Leading } from '../base/leading.ts';
import { pace, type Sliced, sorting } from '../base/slices.ts';
import type { Instance, RegistryEvent } from '../model/machine.ts';
import type { FailedRegion } from '../model/overview.ts';
import type { ReadonlyCatalog } from '../registry/catalog/catalog.ts';
import type { ListedService } from '../registry/catalog/listed-service.ts';
import { formatTimestamp } from '../registry/catalog/views.ts';
import { unhealthySince } from './service-past.ts';

const maxRegions = 10;

/** The failure of one service, and of another one that needs it, says nothing about its region. */
const leastServices = 3;

/** While the other regions are fine, at least half of its instances failed. */
const greatestShareOfOthers = 1 / 2;

interface Failures {
  unhealthy: number;
  expired: number;
  readonly services: Set<string>;
  /** When each instance became unhealthy. */
  readonly timesMs: number[];
}

/** Finds the regions of which most instances failed, unlike elsewhere, from the services that have a failed instance. */
export class FailedRegions {
  readonly #failures = new Map<string, Failures>();

  /** @param expired instances that no other one replaced */
  *add(service: ListedService | undefined, expired: readonly RegistryEvent[]): Sliced<void> {
    for (const { instance } of expired) {
      if (pace.isOver()) yield;
      this.#add(instance, 'expired');
    }
    if (!service?.counts.unhealthy) return;
    for (const { instance } of service.entries()) {
      if (pace.isOver()) yield;
      if (instance.status === 'unhealthy') this.#add(instance, 'unhealthy');
    }
  }

  #add(instance: Instance, kind: 'unhealthy' | 'expired'): void {
    const { name, metadata } = instance.registration;
    if (metadata.region === undefined) return;
    const failures = this.#failures.get(metadata.region) ?? {
      unhealthy: 0,
      expired: 0,
      services: new Set(),
      timesMs: [],
    };
    failures[kind]++;
    failures.services.add(name);
    failures.timesMs.push(unhealthySince(instance));
    this.#failures.set(metadata.region, failures);
  }

  /** Those with the most failed instances first. */
  *finding(catalog: ReadonlyCatalog, nowMs: number): Sliced<readonly FailedRegion[]> {
    const failed = new Leading<FailedRegion>(maxRegions, (one, other) => one.instances > other.instances);
    if (this.#failures.size === 0) return failed.items;
    let allLeft = 0;
    for (const count of catalog.countsOfRegions()) {
      if (pace.isOver()) yield;
      allLeft += count;
    }
    let allFailed = 0;
    for (const { unhealthy, expired } of this.#failures.values()) {
      if (pace.isOver()) yield;
      allLeft -= unhealthy;
      allFailed += unhealthy + expired;
    }
    for (const [region, { unhealthy, expired, services, timesMs }] of this.#failures) {
      if (pace.isOver()) yield;
      const instances = unhealthy + expired;
      const left = catalog.countIn(region) - unhealthy;
      const leftElsewhere = allLeft - left;
      const shareElsewhere = leftElsewhere / (leftElsewhere + allFailed - instances);
      // If the others are as bad, or if there are none, the region is not the cause.
      if (services.size < leastServices || leftElsewhere === 0) continue;
      if (left / (left + instances) > shareElsewhere * greatestShareOfOthers) continue;
      // The median, because the first instance can have failed long before, for another reason.
      const sorted = yield* sorting(timesMs, (one, other) => one - other);
      const since = formatTimestamp(Math.round(Math.min(nowMs, sorted[Math.ceil(instances / 2) - 1] ?? nowMs)));
      failed.take({ region, instances, instances_left: left, services: services.size, since });
    }
    return failed.items;
  }
}
