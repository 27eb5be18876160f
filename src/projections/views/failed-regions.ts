import { type Sliced, slice, sorting } from '../../shared/base/slices.ts';
import { TopN } from '../../shared/base/top-n.ts';
import type { FailedRegion } from '../../shared/model/overview.ts';
import type { Instance, RegistryEvent } from '../../shared/replicated/machine.ts';
import type { Environment } from '../../shared/replicated/records.ts';
import type { ReadonlyCatalog } from '../../state/registry/catalog/catalog.ts';
import type { ListedService } from '../../state/registry/catalog/listed-service.ts';
import { instanceOf } from '../../state/registry/catalog/packed-registration.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { LocalEvents } from '../history/local-events.ts';
import { unhealthySince } from '../roster/failures.ts';
import { findingFailuresBeforeRestart } from './service-past.ts';
import { covering } from './subject.ts';
import type { Records } from './verdict/index.ts';

const maxRegions = 10;

/**
 * A region counts as failed only if this many services are affected. One failed service and its dependent say nothing
 * about the region.
 */
const minServices = 3;

/**
 * A region counts as failed if its share of surviving instances is at most this fraction of the share in the other
 * regions.
 */
const greatestShareOfOthers = 1 / 2;

interface Failures {
  unhealthy: number;
  expired: number;
  readonly services: Set<string>;
  /** When each instance became unhealthy. */
  readonly timesMs: number[];
}

/**
 * Finds the regions in which most instances have failed while the other regions do better. Call `add` for each service
 * that has a failed instance, and then `finding`.
 */
export class FailedRegions {
  readonly #failures = new Map<string, Failures>();
  readonly #history: LocalEvents;
  readonly #environment: Environment | undefined;

  constructor({ history, environment }: Records) {
    this.#environment = environment;
    this.#history = history;
  }

  /** @param expired the expiries of the service's instances that were not replaced */
  *add(service: ListedService | undefined, expired: readonly RegistryEvent[]): Sliced<void> {
    let recorded: ReadonlyMap<number, number> | undefined;
    const failed = new Map<Instance, 'unhealthy' | 'expired'>(expired.map(({ instance }) => [instance, 'expired']));
    for (const row of service?.counts.unhealthy ? service.headers() : []) {
      if (slice.isOver()) yield;
      if (row.status === 'unhealthy') failed.set(instanceOf(row), 'unhealthy');
    }
    for (const [instance, kind] of failed) {
      if (slice.isOver()) yield;
      const { name, source, metadata } = instance.registration;
      const { region, environment } = metadata;
      if (region === undefined || !covering(this.#environment)(environment)) continue;
      // Only the history knows when the instance of a source failed.
      if (source !== undefined) recorded ??= yield* findingFailuresBeforeRestart(name, this.#history);
      const failures = this.#failures.get(region) ?? { unhealthy: 0, expired: 0, services: new Set(), timesMs: [] };
      this.#failures.set(region, failures);
      failures[kind]++;
      failures.services.add(name);
      failures.timesMs.push((source !== undefined && recorded?.get(instance.leaseId)) || unhealthySince(instance));
    }
  }

  /** Returns the failed regions. The region with the most failed instances comes first. */
  *finding(catalog: ReadonlyCatalog, nowMs: number): Sliced<readonly FailedRegion[]> {
    const failed = new TopN<FailedRegion>(maxRegions, (one, other) => one.instances > other.instances);
    if ([...this.#failures.values()].every(({ services }) => services.size < minServices)) return failed.items;
    const sizes = yield* this.#countingInstances(catalog);
    let allLeft = [...sizes.values()].reduce((sum, size) => sum + size, 0);
    let allFailed = 0;
    for (const { unhealthy, expired } of this.#failures.values()) {
      if (slice.isOver()) yield;
      allLeft -= unhealthy;
      allFailed += unhealthy + expired;
    }
    for (const [region, { unhealthy, expired, services, timesMs }] of this.#failures) {
      if (slice.isOver()) yield;
      const instances = unhealthy + expired;
      const left = (sizes.get(region) ?? 0) - unhealthy;
      const leftElsewhere = allLeft - left;
      const shareElsewhere = leftElsewhere / (leftElsewhere + allFailed - instances);
      // The region is not the cause if there are no other regions, or if they do just as badly.
      if (services.size < minServices || leftElsewhere === 0) continue;
      if (left / (left + instances) > shareElsewhere * greatestShareOfOthers) continue;
      // The start time is the median, because the first instance may have failed long before, for another reason.
      const sorted = yield* sorting(timesMs, (one, other) => one - other);
      const since = formatTimestamp(Math.round(Math.min(nowMs, sorted[Math.ceil(instances / 2) - 1] ?? nowMs)));
      failed.take({ region, instances, instances_left: left, services: services.size, since });
    }
    return failed.items;
  }

  /** Counts the instances of each region. The catalog's index cannot tell the environments apart. */
  *#countingInstances(catalog: ReadonlyCatalog): Sliced<ReadonlyMap<string, number>> {
    const [sizes, covers] = [new Map<string, number>(), covering(this.#environment)];
    for (const service of catalog.allServices()) {
      for (const [{ metadata }, size] of service.profileSizes()) {
        if (slice.isOver()) yield;
        const { region, environment } = metadata;
        if (region !== undefined && covers(environment)) sizes.set(region, (sizes.get(region) ?? 0) + size);
      }
    }
    return sizes;
  }
}
