import { crossingOf } from '../../model/access/environments.ts';
import type { Instance } from '../../model/machine.ts';
import { inService } from '../../model/maintenance.ts';
import type { ChangeType, Registration } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import type { ChangeSourceCommand, RefusedItem, SourcePut } from '../../model/sources/source-commands.ts';
import { memoryOf, registrationToJson } from '../../model/stored/logged-registration.ts';
import { estimateIndexMemory, roomForNewInstances } from '../../model/stored/memory-estimate.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { maintenanceAfter } from '../maintenance-changes.ts';
import type { Tombstones } from '../memories.ts';

/** The counters and clocks of the state machine that sources use. */
export interface SourceCounters {
  revision: number;
  nextLeaseId: number;
  readonly featureLevel: number;
  readonly entryIndex: number;
  readonly wallMs: number;
  readonly leaseMs: number;
}

/** The parts of the state machine that sources change. */
export interface SourceHost {
  readonly counters: SourceCounters;
  readonly catalog: Catalog;
  readonly tombstones: Pick<Tombstones, 'clear'>;
  /** Records the event for the change that produced the current revision. */
  record(type: ChangeType, instance: Instance, previous: Instance | null, actor?: string, reason?: string): void;
}

const bytesOf = (registration: Registration): number => memoryOf(registration) + estimateIndexMemory(registration);

/** The instances of one source. They are listed in the catalog like all others, but only this class changes them. */
export class SourceInstances {
  readonly #name: string;
  readonly #host: SourceHost;
  /** The lease ids ascend, also after a snapshot, so that all members change the instances in the same order. */
  readonly #leaseIds = new Set<number>();
  #bytes = 0;

  constructor(name: string, host: SourceHost) {
    this.#name = name;
    this.#host = host;
  }

  get size(): number {
    return this.#leaseIds.size;
  }

  /** The iteration may continue after a change. */
  *all(): Iterable<Instance> {
    for (const leaseId of this.#leaseIds) {
      const instance = this.#host.catalog.byLease(leaseId);
      if (instance) yield instance;
    }
  }

  /** Counts an instance that the catalog already lists. */
  include({ leaseId, registration }: Instance): void {
    this.#leaseIds.add(leaseId);
    this.#bytes += bytesOf(registration);
  }

  /** Returns `null` if the put has taken effect, or if it changes nothing. */
  put(put: SourcePut, { quota, environments }: ChangeSourceCommand): RefusedItem | null {
    const { name, id } = put.registration;
    const before = this.#host.catalog.find(name, id);
    const owner = before?.registration.source ?? null;
    if (before && owner !== this.#name) return { name, id, cause: 'other-owner', owner };
    const crossing = environments && crossingOf(environments, before?.registration, put.registration);
    if (crossing) return { name, id, cause: 'outside', crossing };
    const excess = this.#excess(put.registration, before, quota);
    if (excess) return { name, id, ...excess };
    if (before) this.#update(before, put);
    else this.#add(put);
    return null;
  }

  /** Returns `null` if the instance was removed, or if the source does not have it. */
  remove({ name, id }: InstanceKey, { environments }: ChangeSourceCommand): RefusedItem | null {
    const instance = this.#host.catalog.find(name, id);
    if (instance?.registration.source !== this.#name) return null;
    const crossing = environments && crossingOf(environments, instance.registration);
    if (crossing) return { name, id, cause: 'outside', crossing };
    this.drop(instance, 'deregistered', this.#actor, `the source ${this.#name} no longer has it`);
    return null;
  }

  /** The instance gets no tombstone, because no process sends heartbeats for it. */
  drop(instance: Instance, type: 'deregistered' | 'expired', actor: string | undefined, reason: string): void {
    this.#host.catalog.remove(instance);
    this.#leaseIds.delete(instance.leaseId);
    this.#bytes -= bytesOf(instance.registration);
    this.#host.counters.revision++;
    this.#host.record(type, instance, instance, actor, reason);
  }

  /** An `unhealthy` instance keeps its status, because it would otherwise be preferred to other unhealthy instances. */
  makeUnknown(before: Instance, reason: string | undefined): void {
    if (before.status !== 'up') return;
    const instance: Instance = { ...before, status: 'unknown', revision: ++this.#host.counters.revision };
    this.#host.catalog.replace(before, instance);
    this.#host.record('status', instance, before, undefined, reason);
  }

  get #actor(): string {
    return `source ${this.#name}`;
  }

  /** Returns the quota that the put would exceed. A put that adds nothing always fits. */
  #excess(registration: Registration, before: Instance | undefined, quota: ChangeSourceCommand['quota']) {
    const { catalog } = this.#host;
    if (!before && catalog.size >= quota.instances) return { cause: 'registry-full', unit: 'instances' } as const;
    if (!before && this.size + 1 > quota.instances / 2) return { cause: 'source-full', unit: 'instances' } as const;
    const added = bytesOf(registration) - (before ? bytesOf(before.registration) : 0);
    // A drain adds a few bytes, and must reach the readers also while a quota is used up.
    if (added <= 0 || (before && differsOnlyInReport(registration, before.registration))) return null;
    const room = before ? quota.bytes : roomForNewInstances(quota.bytes);
    if (catalog.memoryBytes + added > room) return { cause: 'registry-full', unit: 'bytes' } as const;
    return this.#bytes + added > quota.bytes / 2 ? ({ cause: 'source-full', unit: 'bytes' } as const) : null;
  }

  #add({ registration, status }: SourcePut): void {
    const { counters, catalog, tombstones } = this.#host;
    // The fields have the same order as in `CommandExecutor`, so that V8 uses one hidden class for all instances.
    const instance: Instance = {
      registration,
      leaseId: counters.nextLeaseId++,
      status,
      registeredAtMs: counters.wallMs,
      lastHeartbeatMs: counters.wallMs,
      leaseRenewedAtMs: counters.leaseMs,
      lastHeartbeatIndex: counters.entryIndex,
      revision: ++counters.revision,
      maintenance: this.#maintenanceAfter(registration, undefined),
      checks: undefined,
    };
    catalog.add(instance);
    tombstones.clear(registration.name, registration.id);
    this.include(instance);
    this.#host.record('registered', instance, null, this.#actor);
  }

  #update(before: Instance, put: SourcePut): void {
    const { counters, catalog } = this.#host;
    const { status } = put;
    const isSame = registrationToJson(put.registration) === registrationToJson(before.registration);
    if (isSame && status === before.status) return;
    const registration = isSame ? before.registration : put.registration;
    const maintenance = this.#maintenanceAfter(registration, before);
    const instance = { ...before, registration, status, maintenance, revision: ++counters.revision };
    catalog.replace(before, instance);
    this.#bytes += bytesOf(registration) - bytesOf(before.registration);
    const isWorse = status !== before.status && status !== 'up';
    const reason = isWorse ? `the source ${this.#name} reports it as ${status}` : undefined;
    this.#host.record(isSame ? 'status' : 'updated', instance, before, this.#actor, reason);
  }

  /** An operator's drain or weight stays in force until the source reports another value than it did before. */
  #maintenanceAfter({ name, id, reported }: Registration, before: Instance | undefined): Instance['maintenance'] {
    const [earlier, now] = [
      { ...inService, ...before?.registration.reported },
      { ...inService, ...reported },
    ];
    const draining = now.draining === earlier.draining ? undefined : now.draining;
    const weight = now.weight === earlier.weight ? undefined : now.weight;
    const update = { type: 'set-maintenance', name, id, draining, weight } as const;
    return maintenanceAfter(update, before?.maintenance, this.#host.counters.featureLevel).stored;
  }
}

function differsOnlyInReport(one: Registration, other: Registration): boolean {
  return registrationToJson({ ...one, reported: undefined }) === registrationToJson({ ...other, reported: undefined });
}
