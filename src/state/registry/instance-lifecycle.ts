/**
 * The life of an instance. A registration lists it with a *lease*, and heartbeats renew that lease. The instance leaves
 * when it deregisters, or when the lease expires. The state machine reads no clock, so an expiry is a command too, which
 * the leader writes (`member/leases/lease-keeper.ts`). A *restart* is the first entry after all members were down.
 *
 * | state     | register      | heartbeat | deregister | expire             | expire again | restart                     |
 * | --------- | ------------- | --------- | ---------- | ------------------ | ------------ | --------------------------- |
 * | unlisted  | up            | refused   | refused    |                    |              |                             |
 * | up        | up, new lease | up        | unlisted   | unhealthy          | unlisted     | unknown, presumed up        |
 * | unhealthy | up, new lease | up        | unlisted   |                    | unlisted     | unknown, presumed unhealthy |
 * | unknown   | up, new lease | up        | unlisted   | presumed unhealthy | unlisted     | unknown                     |
 *
 * The first expiry comes after `unhealthy_after` without a heartbeat, and the second after `remove_after`. An instance that
 * leaves has a *tombstone* for a while, so that a late heartbeat learns what has happened. An instance with health checks
 * has the status of its worst check instead, and its heartbeats are one of these checks (`check-states.ts`).
 *
 * All other features enter at the four points of `LifecycleFeatures`.
 */

import type { Sliced } from '../../shared/base/slices.ts';
import { heartbeatsMissing, needsHeartbeats, statusOfChecks } from '../../shared/replicated/checks/checks.ts';
import { shownPresumption } from '../../shared/replicated/conditions.ts';
import { type InstanceHeader, unpackRegistration } from '../../shared/replicated/instance-header.ts';
import type {
  CommandRefusal,
  CommandResult,
  DeregisterCommand,
  ExpiryItem,
  HeartbeatsCommand,
  Instance,
  RegisterCommand,
  RenewedLease,
  Tombstone,
} from '../../shared/replicated/machine.ts';
import type { Registration } from '../../shared/replicated/records.ts';
import { digestOf } from '../../shared/replicated/stored/registration-digest.ts';
import type { Catalog } from './catalog/catalog.ts';
import { instanceOf } from './catalog/packed-registration.ts';
import { type Renewal, renewed } from './catalog/renewal.ts';
import { simplyUp } from './catalog/rows.ts';
import {
  countsAsHeartbeat,
  firstStates,
  heartbeatArrived,
  positionOfTtl,
  registeredAgain,
  withoutResults,
} from './check-states.ts';
import { leaseMismatch, notListed, registered } from './command-results.ts';
import { maxClockDifferenceMs, revisionAtFounding } from './founding-numbers.ts';
import { type ChangeHost, type InstanceChanges, isSameRegistration, sliceInstances } from './instance-changes.ts';
import type { Tombstones } from './memories.ts';
import { presumptionWith, withPresumption } from './presumptions.ts';
import type { RoutineChanges } from './routine-changes.ts';

/** The four points at which features enter the lifecycle. `instance-features.ts` connects them. */
export interface LifecycleFeatures {
  // 1. Features may refuse a command. Before any operation, `CommandExecutor` has refused what belongs to others.

  /** @param listed the instance that has the id now */
  refusalOf(command: RegisterCommand, listed: Instance | undefined): CommandRefusal | null;
  /** Whether a registration gets its id even if the listed instance has a newer lease. */
  outranks(registration: Registration, listed: Instance): boolean;

  // 2. Features may inherit from an earlier instance.

  /** Ends what else holds the id of an accepted registration, and returns what passes to the new lease. */
  inherit(command: RegisterCommand, listed: Instance | undefined): Inheritance;
  /** Works like `inherit` for a registration that keeps its lease, and returns the listed instance. */
  inheritUnchanged(listed: Instance): Instance;
  /** Returns what is presumed about an instance after a restart, from what was known before. */
  inheritPresumption(before: InstanceHeader): Instance['presumed'];

  // 3. Features may leave something in a tombstone.

  /** Returns the tombstone with all that must outlast the instance. */
  leaveIn(tombstone: Tombstone, instance: Instance, reason: string | undefined): Tombstone;

  // 4. Features may observe a change. Most of them need only its event, which `InstanceChanges` announces.

  observeHeartbeat(before: InstanceHeader, renewal: Renewal): void;
  observeRemoval(instance: Instance, cause: Tombstone['cause'], reason: string | undefined): void;
}

/** What a new lease takes over. */
export interface Inheritance {
  /** The listed instance that the new one replaces. */
  readonly replaced: Instance | undefined;
  /** The earlier instance whose results of checks still hold. */
  readonly checked: Instance | undefined;
  readonly registeredAtMs: number | undefined;
  readonly maintenance: Instance['maintenance'];
}

/** The counters and clocks of the state machine, and its fast path. */
interface LifecycleHost extends ChangeHost {
  nextLeaseId: number;
  readonly routine: RoutineChanges;
  isLeaseOfLostData(leaseId: number, instance: Instance): boolean;
}

/** The leases that belong to no instance. One command renews both kinds. */
interface OtherLeases {
  renew(leaseId: number): RenewedLease | null;
}

/** Applies the five operations to the local catalog. This class has no state of its own. */
export class InstanceLifecycle {
  readonly #host: LifecycleHost;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #changes: InstanceChanges;
  readonly #features: LifecycleFeatures;

  constructor(
    host: LifecycleHost,
    catalog: Catalog,
    tombstones: Tombstones,
    changes: InstanceChanges,
    features: LifecycleFeatures,
  ) {
    this.#host = host;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.#changes = changes;
    this.#features = features;
  }

  /** Lists an instance with a new lease. An update is a registration too, but it keeps the lease. */
  register(command: RegisterCommand): CommandResult {
    const { registration, leaseId, updatesRevision, replaces } = command;
    const listed = this.#catalog.find(registration.name, registration.id);
    if (updatesRevision !== undefined && listed?.revision !== updatesRevision) return { type: 'done' };
    if (replaces !== undefined && replaces !== digestOf(listed?.registration)) return { type: 'done' };
    // An old process that registers again must not take the id from its successor.
    const isOutdated = listed && leaseId !== undefined && leaseId < listed.leaseId;
    if (isOutdated && !this.#features.outranks(unpackRegistration(registration), listed)) return leaseMismatch(listed);
    const refusal = this.#features.refusalOf(command, listed);
    if (refusal) return refusal;

    if (listed && updatesRevision !== undefined)
      return registered(this.#changes.update(listed, unpackRegistration(registration)), false);
    // A permanent instance has no process that could have restarted, so an identical registration keeps its lease.
    if (listed && registration.permanent && isSameRegistration(unpackRegistration(registration), listed))
      return this.#keepLease(this.#features.inheritUnchanged(listed));
    return this.#beginLease(command, this.#features.inherit(command, listed));
  }

  #beginLease({ registration, leaseId }: RegisterCommand, inheritance: Inheritance): CommandResult {
    const host = this.#host;
    const { replaced, checked, registeredAtMs = host.wallMs, maintenance } = inheritance;
    if (replaced) this.#catalog.remove(replaced);
    if (leaseId !== undefined) this.#continueAfter(leaseId);
    const checks =
      registration.checks &&
      firstStates(unpackRegistration(registration), checked, this.#changes.nextMoment(), host.has.failedChecks);
    const fresh: InstanceHeader = {
      registration,
      leaseId: host.nextLeaseId++,
      status: checks ? statusOfChecks(checks) : 'up',
      // An earlier registration time that lies in the future came from a wrong clock, and is corrected here.
      registeredAtMs: Math.min(registeredAtMs, host.wallMs),
      lastHeartbeatMs: host.wallMs,
      leaseRenewedAtMs: host.leaseMs,
      lastHeartbeatIndex: host.entryIndex,
      revision: ++host.revision,
      maintenance,
      checks,
    };
    const instance = withPresumption(fresh, checks && presumptionWith(checked, checks));
    this.#catalog.add(instance);
    this.#tombstones.clear(registration.name, registration.id);
    this.#changes.announce(replaced ? 'updated' : 'registered', instance, replaced ?? null);
    return registered(instance, replaced === undefined);
  }

  /**
   * Makes sure that the next lease id is greater than the one that the client had. If this cluster continues from older
   * data, the client's id can come from a later cluster, and an old process with such an id could otherwise take the
   * instance back. An id that is too large for the current time cannot be real, and is ignored.
   */
  #continueAfter(leaseId: number): void {
    if (leaseId <= revisionAtFounding(this.#host.wallMs + maxClockDifferenceMs)) {
      this.#host.nextLeaseId = Math.max(this.#host.nextLeaseId, leaseId + 1);
    }
  }

  #keepLease(before: Instance): CommandResult {
    const { registration, leaseId } = before;
    const checks = before.checks?.map((state) => registeredAgain(state, this.#host));
    const instance = { ...renewed(before, this.#changes.renewal()), checks };
    this.#catalog.replace(before, instance);
    if (countsAsHeartbeat(registration))
      this.#changes.setResult(instance, positionOfTtl(registration), heartbeatArrived);
    return registered(this.#catalog.byLease(leaseId) ?? instance, false);
  }

  /** Renews leases, and makes their instances `up`. The result has `null` for a lease that has ended. */
  *heartbeats({ leaseIds }: HeartbeatsCommand, others: OtherLeases): Sliced<CommandResult> {
    const renewal = this.#changes.renewal();
    let lease: RenewedLease | null = null;
    const { rows } = this.#catalog;
    const renew = (leaseId: number) => {
      const slot = this.#catalog.slotOfLease(leaseId);
      if (slot === undefined) return others.renew(leaseId);
      const { source, ttl } = rows.registrationAt(slot);
      // An instance that mirrors another system lives by the lease of its source.
      if (source) return null;
      const isDone = this.#host.routine.heartbeat(slot, renewal);
      const { status, leaderToken } = isDone ? simplyUp : this.#heartbeat(rows.at(slot), renewal);
      if (leaderToken !== undefined) return { status, lastHeartbeatMs: this.#host.wallMs, ttl, leaderToken };
      // Most instances share one `ttl` object, so consecutive leases can share one result object.
      if (lease?.ttl !== ttl || lease.status !== status) lease = { status, lastHeartbeatMs: this.#host.wallMs, ttl };
      return lease;
    };
    const leases: (RenewedLease | null)[] = [];
    for (const leaseId of leaseIds) {
      if (leases.length > 0 && leases.length % sliceInstances === 0) yield;
      leases.push(renew(leaseId));
    }
    return { type: 'heartbeats', leases };
  }

  /** Returns an instance that has the status and the leadership from after the heartbeat. */
  #heartbeat(before: InstanceHeader, renewal: Renewal): InstanceHeader {
    const { registration, leaseId, checks, status } = before;
    const { revision } = this.#host;
    if (!checks && status !== 'up')
      this.#changes.replace(before, renewed(before, renewal, 'up', ++this.#host.revision));
    else this.#catalog.renew(leaseId, renewal);
    const position = checks ? positionOfTtl(registration) : -1;
    if (position >= 0 && checks?.[position]?.status !== 'passing')
      this.#changes.setResult(renewed(before, renewal), position, heartbeatArrived);
    this.#features.observeHeartbeat(before, renewal);
    return revision === this.#host.revision ? before : (this.#catalog.headerOfLease(leaseId) ?? before);
  }

  /** Removes an instance at once. A process that names its lease cannot remove the instance of its successor. */
  deregister({ name, id, leaseId, reason }: DeregisterCommand): CommandResult {
    const instance = this.#catalog.find(name, id);
    if (!instance) return notListed;
    const isNewer = leaseId !== null && leaseId > instance.leaseId && this.#host.isLeaseOfLostData(leaseId, instance);
    if (leaseId !== null && leaseId !== instance.leaseId && !isNewer) return leaseMismatch(instance);
    this.remove(instance, 'deregistered', reason);
    return { type: 'deregistered', deregisteredAtMs: this.#host.wallMs };
  }

  /** Makes a silent instance unhealthy, or removes it, as the leader has decided. */
  expire({ leaseId, heartbeatIndex, to }: ExpiryItem): void {
    const instance = this.#catalog.headerOfLease(leaseId);
    // The expiry is void if a heartbeat was applied after the leader decided on it.
    if (instance?.lastHeartbeatIndex !== heartbeatIndex) return;
    if (instance.registration.source) return;
    if (to === 'removed') this.remove(instanceOf(instance), 'expired');
    else if (instance.checks)
      this.#changes.setResult(instance, positionOfTtl(instance.registration), heartbeatsMissing);
    else if (instance.status === 'up')
      this.#changes.replace(instance, renewed(instance, instance, 'unhealthy', ++this.#host.revision));
    else if (shownPresumption(instance) === 'up') this.#changes.presumeUnhealthy(instance);
  }

  /** Replaces an instance by its tombstone. Every instance with a lease of its own leaves this way. */
  remove(instance: Instance, cause: Tombstone['cause'], reason?: string): void {
    const { name, id } = instance.registration;
    const { wallMs: atWallMs, leaseMs: atLeaseMs } = this.#host;
    this.#catalog.remove(instance);
    const tombstone = { name, id, leaseId: instance.leaseId, cause, atWallMs, atLeaseMs };
    this.#tombstones.add(this.#features.leaveIn(tombstone, instance, reason));
    this.#host.revision++;
    this.#changes.announce(cause, instance, instance);
    this.#features.observeRemoval(instance, cause, reason);
  }

  /**
   * Gives every lease its whole time again, and forgets what heartbeats and probes have shown, because no member has seen
   * which instances still run. `presumptions.ts` explains why they keep their traffic meanwhile.
   * @param doubted the leases that must not be presumed up. It is `null` if nothing is presumed about any instance
   */
  *restarting(doubted: ReadonlySet<number> | null): Sliced<void> {
    const { has, routine } = this.#host;
    const { rows } = this.#catalog;
    // A routine instance keeps the time of its last heartbeat, whatever the renewal says.
    const renewal = this.#changes.renewal(0);
    const restart = (slot: number): void => {
      const isDoubted = doubted?.has(rows.leaseIdAt(slot));
      if (doubted && !isDoubted && routine.restart(slot, renewal)) return;
      const before = rows.at(slot);
      this.#restart(before, doubted ? this.#features.inheritPresumption(before) : undefined);
      if (isDoubted) this.#changes.doubt(before.leaseId);
    };
    let count = 0;
    for (const slots of has.serviceOrder ? this.#catalog.slotsByService() : [this.#catalog.slots()]) {
      for (const slot of slots) {
        restart(slot);
        if (++count % sliceInstances === 0) yield;
      }
    }
  }

  #restart(before: InstanceHeader, presumed: Instance['presumed']): void {
    const renewal = this.#changes.renewal(before.lastHeartbeatMs);
    const isChanged = before.status !== 'unknown' || before.presumed !== presumed;
    if (!before.checks && needsHeartbeats(before.registration) && isChanged) {
      const after = renewed(before, renewal, 'unknown', ++this.#host.revision, presumed);
      this.#changes.replace(before, withPresumption(after, presumed));
      return;
    }
    const instance = renewed(before, renewal);
    this.#catalog.renew(before.leaseId, renewal);
    if (!before.checks) return;
    const marksFailures = this.#host.has.uncheckedAfterColdStart;
    const checks = withoutResults(before, this.#changes.nextMoment(), marksFailures, presumed === 'unhealthy');
    this.#changes.setStates(instance, checks, presumed);
  }
}
