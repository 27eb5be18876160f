import type { StoredRun } from './drains/runs.ts';
import type { InstanceRecord, Status } from './records.ts';

/** What an operator has set for an instance. It lasts until the instance deregisters, or expires and its process never returns. */
export interface Maintenance {
  /** True if clients should prefer other instances of the service. */
  readonly draining: boolean;
  /**
   * The instance's share of the requests, relative to the other instances of the service. It works like the weight of a
   * DNS SRV record (RFC 2782), but cannot be 0.
   */
  readonly weight: number;
}

/**
 * Who can hold a drain: an operator or a restart of the instance, an operator or a restart of its node, Consul's
 * maintenance mode, a successor with another id, and the maintenance of another id of the same process.
 * `state/registry/drains/holders.ts` has their rules.
 */
export const drainHolders = [
  'operator',
  'restart',
  'node',
  'node-restart',
  'maintenance',
  'successor',
  'other-id',
] as const;

export type DrainHolder = (typeof drainHolders)[number];

export interface StoredMaintenance extends Maintenance {
  /** Why the instance is draining. Only Consul's API sets and shows the reason. */
  readonly reason?: string | undefined;
  /** The reason of a drain through Manifest's own API. Unlike `reason`, it does not make the drain Consul's maintenance. */
  readonly note?: string | undefined;
  /** The leader's wall clock when the drain began. A drain that a source reports, or from before feature level 10, has none. */
  readonly drainedAtMs?: number | undefined;
  /**
   * The holders other than the maintenance, in the order of their arrival. The field is absent before feature level 10,
   * and if an operator or the maintenance holds the drain alone. Read it with `holdersOf`.
   */
  readonly holders?: readonly DrainHolder[] | undefined;
  /** The runs of the holders `restart` and `node-restart`. A caller need not name its run, and cannot before feature level 11. */
  readonly run?: StoredRun | undefined;
  readonly nodeRun?: StoredRun | undefined;
  /** True for the instance that an operator's drain has named. The other workers or ids of its server only share that drain. */
  readonly isNamed?: true | undefined;
}

export const defaultWeight = 100;
export const maxWeight = 65_535;

/** The settings of an instance for which no operator has set anything. */
export const inService: Maintenance = { draining: false, weight: defaultWeight };

/** Returns `undefined` if all settings have their defaults, so that most instances need not store them. */
export function orDefault(maintenance: StoredMaintenance): StoredMaintenance | undefined {
  return maintenance.draining || maintenance.weight !== defaultWeight ? maintenance : undefined;
}

/** Returns the settings as an instance stores them: in a fixed order, and without the fields that are not set. */
export function storedMaintenance(settings: StoredMaintenance): StoredMaintenance | undefined {
  const { draining, weight, reason, note, drainedAtMs, holders = [], run, nodeRun, isNamed } = settings;
  const isImplied = holders.every((each) => each === 'operator' && !reason);
  return orDefault({
    draining,
    weight,
    ...(reason && { reason }),
    ...(note && { note }),
    ...(drainedAtMs !== undefined && { drainedAtMs }),
    ...(!isImplied && { holders }),
    ...(run && holders.includes('restart') && { run }),
    ...(nodeRun && holders.includes('node-restart') && { nodeRun }),
    ...(isNamed && holdersOf(settings).includes('operator') && { isNamed }),
  });
}

export function holdersOf(stored: StoredMaintenance | undefined): readonly DrainHolder[] {
  if (!stored?.draining) return [];
  return stored.reason === undefined ? (stored.holders ?? ['operator']) : [...(stored.holders ?? []), 'maintenance'];
}

/** Returns the fields `draining` and `weight` for a record. A field with its default value is omitted. */
export function shownOf({ draining, weight }: Maintenance): Pick<InstanceRecord, 'draining' | 'weight'> {
  return { ...(draining ? { draining } : {}), ...(weight === defaultWeight ? {} : { weight }) };
}

/**
 * Ranks the statuses, with the best first. `unknown` is better than `unhealthy`, because after a restart of the cluster
 * all instances are `unknown` until their next heartbeat, and most of them are healthy.
 */
export const healthOrder: Readonly<Record<Status, number>> = { up: 0, unknown: 1, unhealthy: 2 };

/** Sorts instances stably: healthy instances come first, and draining instances last. */
export class HealthyFirst<T> {
  readonly #groups: readonly T[][] = [[], [], [], [], [], []];

  add(instance: T, status: Status, draining: boolean | undefined): void {
    this.#groups[healthOrder[status] + (draining ? 3 : 0)]?.push(instance);
  }

  all(): T[] {
    // These loops are several times faster than `Array.flat`.
    const all: T[] = [];
    for (const group of this.#groups) for (const instance of group) all.push(instance);
    return all;
  }
}
