import type { InstanceRecord, Status } from './records.ts';

/** What an operator has set for an instance. It lasts until the instance is deregistered or removed. */
export interface Maintenance {
  /** Clients should use another instance. */
  readonly draining: boolean;
  /** Share of the requests, relative to the other instances of the service. As in DNS SRV records (RFC 2782), but not 0. */
  readonly weight: number;
}

export interface StoredMaintenance extends Maintenance {
  /** Why it drains. Only Consul's API sets and shows it. */
  readonly reason?: string | undefined;
}

export const defaultWeight = 100;
export const maxWeight = 65_535;

/** Of an instance for which no operator has set anything. */
export const inService: Maintenance = { draining: false, weight: defaultWeight };

/** Instances have none where everything has its default: of a large fleet, that is almost all. */
export function orDefault(maintenance: StoredMaintenance): StoredMaintenance | undefined {
  return maintenance.draining || maintenance.weight !== defaultWeight ? maintenance : undefined;
}

/** The fields of a record. They are absent where they have their default. */
export function shownOf({ draining, weight }: Maintenance): Pick<InstanceRecord, 'draining' | 'weight'> {
  return { ...(draining ? { draining } : {}), ...(weight === defaultWeight ? {} : { weight }) };
}

/** Best first. After a cold start all instances are `unknown` until their next heartbeat, and most of them are healthy. */
export const healthOrder: Readonly<Record<Status, number>> = { up: 0, unknown: 1, unhealthy: 2 };

/** The instances of a service: healthy ones first, draining ones last, and otherwise in the order in which they came. */
export class HealthyFirst<T> {
  readonly #groups: readonly T[][] = [[], [], [], [], [], []];

  add(instance: T, status: Status, draining: boolean | undefined): void {
    this.#groups[healthOrder[status] + (draining ? 3 : 0)]?.push(instance);
  }

  all(): T[] {
    // Several times faster than `flat`.
    const all: T[] = [];
    for (const group of this.#groups) for (const instance of group) all.push(instance);
    return all;
  }
}
