import type { Sliced } from '../../../shared/base/slices.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import type { Capabilities } from '../../../shared/replicated/feature-levels.ts';
import type { InstanceHeader, RegistrationHeader } from '../../../shared/replicated/instance-header.ts';
import { unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type { Instance } from '../../../shared/replicated/machine.ts';
import { inService } from '../../../shared/replicated/maintenance.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { ChangeType, Registration, Status } from '../../../shared/replicated/records.ts';
import type {
  ChangeSourceCommand,
  RefusedItem,
  SourcePut,
} from '../../../shared/replicated/sources/source-commands.ts';
import { asCopy } from '../../../shared/replicated/sources/source-puts.ts';
import { registrationToJson } from '../../../shared/replicated/stored/logged-registration.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { indexMemoryOf, memoryOfHeader } from '../catalog/packed-registration.ts';
import { protectedRemainsOf } from '../drains/removed-drains.ts';
import { refusalOfOneMore } from '../further-environments.ts';
import { maintenanceAfter } from '../maintenance-changes.ts';
import type { Tombstones } from '../memories.ts';
import { presumptionOf, withPresumption } from '../presumptions.ts';
import { yieldsTo } from '../yielding-previews.ts';
import type { Copies } from './copies.ts';
import { excessOf } from './source-quota.ts';

/** The counters and clocks of the state machine that sources use. */
export interface SourceCounters {
  revision: number;
  nextLeaseId: number;
  readonly has: Capabilities;
  readonly entryIndex: number;
  readonly wallMs: number;
  readonly leaseMs: number;
}

/** The parts of the state machine that sources change. */
export interface SourceHost {
  readonly counters: SourceCounters;
  /** The catalog of the local instances. */
  readonly catalog: Catalog;
  readonly copies: Copies;
  readonly tombstones: Pick<Tombstones, 'clear' | 'find'>;
  /** Removes the copy with this name and id, if there is one, because a local instance takes its place. */
  displaceCopy(name: string, id: string): void;
  /** Removes the local instance of a preview, because an instance outside the previews takes its id. */
  removePreview(instance: Instance): void;
  /** Records the event for the change that produced the current revision. */
  record(
    type: ChangeType,
    instance: InstanceHeader,
    previous: InstanceHeader | null,
    actor?: string,
    reason?: string,
  ): void;
}

/** Looking at one field is cheap, so a loop that does nothing else yields only after this many instances. */
export const instancesPerPause = 500;

/** A drain is Consul's maintenance if it has a reason. */
const reportedMaintenance = writeReason({ kind: 'source-maintenance' });

/** Returns whether only a cold start of this cluster has made an instance presumed, and not a report of its source. */
export function isLeftByRestart({ presumed, registration }: InstanceHeader): boolean {
  return presumed !== undefined && !registration.reported?.presumed;
}

/** Returns the instance with the status that its source has put. */
function withReportedStatus(instance: Instance, status: Status): Instance {
  const put = withPresumption({ ...instance, status }, undefined);
  if (status !== 'up' || !instance.registration.reported?.presumed) return put;
  return withPresumption({ ...put, status: 'unknown' }, presumptionOf(put));
}

const bytesOf = (registration: RegistrationHeader): number =>
  memoryOfHeader(registration) + indexMemoryOf(registration);

/**
 * The instances of one source, which only this class changes. They are listed in the local catalog like all others,
 * unless the source is remote and therefore has a catalog of its own.
 */
export class SourceInstances {
  readonly #name: string;
  readonly #host: SourceHost;
  readonly #catalog: Catalog;
  /** The lease ids ascend, even after a snapshot, so that all members change the instances in the same order. */
  readonly #leaseIds = new Set<number>();
  #bytes = 0;
  #presumed = 0;
  #leftByRestart = 0;

  constructor(name: string, host: SourceHost, catalog: Catalog) {
    this.#name = name;
    this.#host = host;
    this.#catalog = catalog;
  }

  get size(): number {
    return this.#leaseIds.size;
  }

  /** Whether some instances still keep their traffic from before a cold start of this cluster or of their origin. */
  get hasPresumed(): boolean {
    return this.#presumed > 0;
  }

  /** See `isLeftByRestart`. */
  get hasLeftByRestart(): boolean {
    return this.#leftByRestart > 0;
  }

  /** The iteration may continue after a change. */
  *all(): Iterable<InstanceHeader> {
    for (const leaseId of this.#leaseIds) {
      const instance = this.#catalog.headerOfLease(leaseId);
      if (instance) yield instance;
    }
  }

  /**
   * Returns the instances in the order in which they become `unknown`. The result can also have instances of other
   * owners, which the caller must skip. No instance may be added or removed during the iteration.
   */
  *ordering(): Sliced<Iterable<InstanceHeader>> {
    if (!this.#host.counters.has.serviceOrder) return this.all();
    if (this.size === this.#catalog.size) return this.#catalog.byService();
    const services = new Set<string>();
    let count = 0;
    for (const { registration } of this.all()) {
      services.add(registration.name);
      if (++count % instancesPerPause === 0) yield;
    }
    return this.#catalog.byService([...services]);
  }

  /** Lists an instance without an event. */
  include(instance: InstanceHeader): void {
    this.#catalog.add(instance);
    this.#leaseIds.add(instance.leaseId);
    this.#bytes += bytesOf(instance.registration);
    this.#countPresumption(instance, 1);
  }

  /**
   * Returns `null` if the put has taken effect, or if it changes nothing.
   * @param distance the distance of the source, if it is remote
   */
  put(sent: SourcePut, { quota, environments }: ChangeSourceCommand, distance?: number): RefusedItem | null {
    const { name, id } = sent.registration;
    const isCopy = distance !== undefined;
    const preview = this.#yieldingPreviewOf(sent.registration);
    const listed = preview ? undefined : (this.#host.catalog.find(name, id) ?? this.#host.copies.find(name, id));
    const displacesCopy = !isCopy && listed?.registration.datacenter !== undefined;
    const before = displacesCopy ? undefined : listed;
    const owner = before?.registration.source ?? null;
    if (before && owner !== this.#name) return { name, id, cause: 'other-owner', owner };
    const tombstone = environments && !isCopy ? this.#host.tombstones.find(name, id) : undefined;
    const replaced = listed?.registration ?? protectedRemainsOf(tombstone, this.#host.counters.has);
    const crossing = environments && crossingOf(environments, replaced, sent.registration);
    if (crossing) return { name, id, cause: 'outside', crossing };
    const put = isCopy ? { registration: asCopy(sent.registration, distance), status: sent.status } : sent;
    const excess = this.#excess(put.registration, before, quota) ?? refusalOfOneMore(put.registration, this.#catalog);
    if (excess) return { name, id, ...excess };
    if (preview) this.#host.removePreview(preview);
    if (displacesCopy) this.#host.displaceCopy(name, id);
    if (before) this.#update(before, put);
    else this.#add(put);
    return null;
  }

  /** Returns the instance of another owner that has the id of the registration, if it must give that id up. */
  #yieldingPreviewOf(registration: Registration): Instance | undefined {
    const { catalog, counters } = this.#host;
    const holder = catalog.headerOf(registration.name, registration.id)?.registration;
    const yields = holder?.source !== this.#name && yieldsTo(holder, registration, counters.has);
    return yields ? catalog.find(registration.name, registration.id) : undefined;
  }

  /** Returns `null` if the instance was removed, or if the source does not have it. */
  remove(key: InstanceKey, command: ChangeSourceCommand): RefusedItem | null {
    const reason = writeReason({ kind: 'source-removed', source: this.#name });
    return this.#ifAllowed(key, command, (instance) => this.drop(instance, 'deregistered', this.#actor, reason));
  }

  /** Returns `null` if the doubt has taken effect, or if the source does not have the instance. */
  doubt(key: InstanceKey, command: ChangeSourceCommand): RefusedItem | null {
    const reason = writeReason({ kind: 'source-doubts', source: this.#name });
    return this.#ifAllowed(key, command, (instance) => this.makeUnknown(instance, reason));
  }

  #ifAllowed(key: InstanceKey, command: ChangeSourceCommand, change: (instance: Instance) => void): RefusedItem | null {
    const { name, id } = key;
    const instance = this.#catalog.find(name, id);
    if (instance?.registration.source !== this.#name) return null;
    const crossing = command.environments && crossingOf(command.environments, instance.registration);
    if (crossing) return { name, id, cause: 'outside', crossing };
    change(instance);
    return null;
  }

  /** Gives a copy the new distance of its source. */
  move(before: InstanceHeader, distance: number): void {
    const registration = asCopy(unpackRegistration(before.registration), distance);
    const instance = { ...before, registration, revision: ++this.#host.counters.revision };
    this.#replace(before, instance);
    this.#host.record('updated', instance, before, this.#actor);
  }

  /** The instance gets no tombstone, because no process sends heartbeats for it. */
  drop(instance: InstanceHeader, type: 'deregistered' | 'expired', actor: string | undefined, reason: string): void {
    this.#catalog.remove(instance);
    this.#leaseIds.delete(instance.leaseId);
    this.#bytes -= bytesOf(instance.registration);
    this.#countPresumption(instance, -1);
    this.#host.counters.revision++;
    this.#host.record(type, instance, instance, actor, reason);
  }

  /**
   * An `unhealthy` instance keeps its status, because it would otherwise be preferred to other unhealthy instances.
   * @param presumes whether the instance keeps its traffic
   */
  makeUnknown(before: InstanceHeader, reason: string | undefined, presumes = false): void {
    if (!isTakenAsUp(before)) return;
    const unknown: InstanceHeader = { ...before, status: 'unknown', revision: ++this.#host.counters.revision };
    const instance = withPresumption(unknown, presumes ? presumptionOf(before) : undefined);
    this.#replace(before, instance);
    this.#host.record(before.status === 'up' ? 'status' : 'updated', instance, before, undefined, reason);
  }

  #replace(before: InstanceHeader, after: InstanceHeader): void {
    this.#catalog.replace(before, after);
    if (before.registration !== after.registration)
      this.#bytes += bytesOf(after.registration) - bytesOf(before.registration);
    this.#countPresumption(before, -1);
    this.#countPresumption(after, 1);
  }

  #countPresumption(instance: InstanceHeader, change: 1 | -1): void {
    if (instance.presumed) this.#presumed += change;
    if (isLeftByRestart(instance)) this.#leftByRestart += change;
  }

  get #actor(): string {
    return `source ${this.#name}`;
  }

  #excess(registration: Registration, before: Instance | undefined, quota: ChangeSourceCommand['quota']) {
    const bytes = bytesOf(registration) - (before ? bytesOf(before.registration) : 0);
    // A drain adds a few bytes, and must reach the readers even while a quota is used up.
    if (before && (bytes <= 0 || differsOnlyInReport(registration, before.registration))) return null;
    const { catalog, copies } = this.#host;
    const copied = { instances: copies.size, bytes: copies.memoryBytes };
    const used = { instances: catalog.size + copied.instances, bytes: catalog.memoryBytes + copied.bytes };
    const isCopy = registration.datacenter !== undefined;
    const owned = isCopy ? copied : { instances: this.size, bytes: this.#bytes };
    return excessOf({ isCopy, added: { instances: before ? 0 : 1, bytes }, used, owned }, quota);
  }

  #add({ registration, status }: SourcePut): void {
    const { counters, tombstones } = this.#host;
    // The fields have the same order as in `CommandExecutor`, so that V8 uses one hidden class for all instances.
    const added: Instance = {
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
    const instance = registration.reported?.presumed ? withReportedStatus(added, status) : added;
    // A copy leaves the tombstone of a local instance, whose process must still learn that it has to register again.
    if (registration.datacenter === undefined) tombstones.clear(registration.name, registration.id);
    this.include(instance);
    this.#host.record('registered', instance, null, this.#actor);
  }

  #update(before: Instance, put: SourcePut): void {
    const { counters } = this.#host;
    const isSame = registrationToJson(put.registration) === registrationToJson(before.registration);
    const registration = isSame ? before.registration : put.registration;
    const reported = withReportedStatus({ ...before, registration }, put.status);
    const { status, presumed } = reported;
    if (isSame && status === before.status && presumed === before.presumed) return;
    const maintenance = this.#maintenanceAfter(registration, before);
    const revision = ++counters.revision;
    const instance = { ...reported, maintenance, revision };
    this.#replace(before, instance);
    const isWorse = status !== 'up' && (status !== before.status || presumed !== before.presumed);
    const reason = isWorse ? writeReason({ kind: 'source-reports', source: this.#name, status }) : undefined;
    this.#host.record(isSame && status !== before.status ? 'status' : 'updated', instance, before, this.#actor, reason);
  }

  /** An operator's drain or weight stays in force until the source reports another value than it did before. */
  #maintenanceAfter({ name, id, reported }: Registration, before: Instance | undefined): Instance['maintenance'] {
    const [earlier, now] = [
      { ...inService, ...before?.registration.reported },
      { ...inService, ...reported },
    ];
    const isSameDrain = now.draining === earlier.draining && now.maintenance === earlier.maintenance;
    const draining = isSameDrain ? undefined : now.draining;
    const reason = draining && now.maintenance ? reportedMaintenance : undefined;
    const weight = now.weight === earlier.weight ? undefined : now.weight;
    const holder = reason ? 'maintenance' : undefined;
    const update = { type: 'set-maintenance', name, id, draining, weight, holder, reason } as const;
    // A drain keeps its reason, so the source's own reason is removed when its maintenance becomes an ordinary drain.
    const stored = before?.maintenance;
    const previous = !isSameDrain && stored?.reason === reportedMaintenance ? { ...stored, reason: undefined } : stored;
    return maintenanceAfter(update, previous, this.#host.counters.has).stored;
  }
}

function differsOnlyInReport(one: Registration, other: Registration): boolean {
  return registrationToJson({ ...one, reported: undefined }) === registrationToJson({ ...other, reported: undefined });
}
