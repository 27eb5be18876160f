import type { Sliced } from '../../shared/base/slices.ts';
import {
  type CheckResult,
  type CheckState,
  heartbeatsMissing,
  isProbed,
  needsHeartbeats,
  statusOfChecks,
} from '../../shared/replicated/checks/checks.ts';
import { isTakenAsUp, shownPresumption } from '../../shared/replicated/conditions.ts';
import { displacesPreview } from '../../shared/replicated/environment-refusals.ts';
import type { Capabilities } from '../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type {
  CheckReport,
  CommandRefusal,
  CommandResult,
  DeregisterCommand,
  ExpiryItem,
  HeartbeatsCommand,
  Instance,
  RegisterCommand,
  RenewedLease,
  ReportChecksCommand,
  SetCheckCommand,
  Tombstone,
} from '../../shared/replicated/machine.ts';
import type { ChangeType, Registration } from '../../shared/replicated/records.ts';
import { registrationToJson } from '../../shared/replicated/stored/logged-registration.ts';
import type { Catalog } from './catalog/catalog.ts';
import { instanceOf } from './catalog/packed-registration.ts';
import { type Renewal, renewed } from './catalog/renewal.ts';
import { simplyUp } from './catalog/rows.ts';
import {
  afterLostLock,
  type CheckMoment,
  firstStates,
  heartbeatArrived,
  heartbeatsExcused,
  positionOfTtl,
  registeredAgain,
  removalByCheck,
  withoutResults,
  withResult,
} from './check-states.ts';
import { leaseMismatch, missingDependencies, notListed, registered } from './command-results.ts';
import { departureOf } from './drains/departures.ts';
import { checksAfterLateHeartbeat, isOfOtherBoot } from './drains/hosted-drains.ts';
import { InstanceDrains } from './drains/instance-drains.ts';
import { nodeOfRemains, remainsOf } from './drains/removed-drains.ts';
import { maxClockDifferenceMs, revisionAtFounding } from './founding-numbers.ts';
import { refusalOfEnvironment } from './further-environments.ts';
import { adaptPresumption } from './legacy/older-presumptions.ts';
import { adaptDeparture, adaptTombstone } from './legacy/older-removals.ts';
import { movedToProduction } from './legacy/stored-production.ts';
import type { Elections } from './locks/elections.ts';
import type { Locks } from './locks/locks.ts';
import type { Tombstones } from './memories.ts';
import { presumptionOf, presumptionWith, withPresumption } from './presumptions.ts';
import type { RoutineChanges } from './routine-changes.ts';
import type { Copies } from './sources/copies.ts';
import type { SourceTable } from './sources/source-table.ts';
import { refusalOfReservedId, yieldsTo, yieldsToCommand, yieldsToNode } from './yielding-previews.ts';

/**
 * A command renews this many leases before it yields. The limit is a count because the state machine must not read a
 * clock.
 */
export const sliceInstances = 200;

/** The counters, clocks and other parts of the state machine that the commands for instances use. */
export interface InstanceHost {
  revision: number;
  nextLeaseId: number;
  readonly has: Capabilities;
  readonly entryIndex: number;
  readonly wallMs: number;
  readonly leaseMs: number;
  readonly locks: Pick<Locks, 'renew'>;
  readonly elections: Pick<Elections, 'handoversOf'>;
  readonly copies: Pick<Copies, 'all' | 'find'>;
  readonly sources: Pick<SourceTable, 'displaceCopy'>;
  readonly routine: RoutineChanges;
  isLeaseOfLostData(leaseId: number, instance: Instance): boolean;
  removePreview(instance: Instance): void;
}

/** Records the event for the change that produced the current revision. */
type Announce = (type: ChangeType, instance: InstanceHeader, previous: InstanceHeader | null) => void;

/** Applies the commands that change the instances of the local catalog. This class has no state of its own. */
export class LocalInstances {
  readonly drains: InstanceDrains;
  readonly #host: InstanceHost;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #announce: Announce;

  constructor(host: InstanceHost, catalog: Catalog, tombstones: Tombstones, announce: Announce) {
    this.#host = host;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.#announce = announce;
    this.drains = new InstanceDrains(host, catalog, tombstones, this.#replace.bind(this));
  }

  register(command: RegisterCommand): CommandResult {
    const { registration, updatesRevision } = command;
    const { name, id, metadata } = registration;
    const holder = this.#catalog.find(name, id);
    const preview = yieldsToCommand(holder?.registration, command, this.#host.has) ? holder : undefined;
    const before = preview ? undefined : holder;
    if (updatesRevision !== undefined && before?.revision !== updatesRevision) return { type: 'done' };
    // Without the capability `yieldingPreviews`, a preview that loses its id is replaced, but passes nothing on.
    const earlier = displacesPreview(before?.registration.metadata.environment, metadata.environment)
      ? undefined
      : before;
    const refusal = this.#findRefusal(command, holder, before, earlier);
    if (refusal) return refusal;
    if (before && updatesRevision !== undefined) return this.#update(before, registration);
    // A permanent instance has no process that could have restarted, so an identical registration keeps its lease.
    if (before && registration.permanent && isSame(registration, before))
      return this.#registerUnchanged(this.drains.registeredAgain(before));
    if (preview) this.#host.removePreview(preview);
    else if (!before && this.#hasRemainsOfPreview(registration)) this.#tombstones.clear(name, id);
    return this.#beginLease(command, before, earlier);
  }

  /** @param holder the instance that has the id, even if it yields; the other parameters are those of `#beginLease` */
  #findRefusal(
    command: RegisterCommand,
    holder?: Instance,
    before?: Instance,
    earlier?: Instance,
  ): CommandResult | null {
    const { registration, validateDependencies, leaseId } = command;
    if (earlier && leaseId !== undefined && leaseId < earlier.leaseId) return leaseMismatch(earlier);
    const refusal =
      (before ? null : this.#refusalOfUnlistedId(command)) ??
      refusalOfEnvironment(command, holder?.registration, this.#catalog);
    return refusal ?? (validateDependencies ? this.#refuseMissingDependencies(registration) : null);
  }

  #refuseMissingDependencies({ name, metadata }: Registration): CommandResult | null {
    const copies = this.#host.has.copiedDependencies ? [...this.#host.copies.all()] : [];
    const isListed = (service: string) =>
      this.#catalog.has(service) || copies.some(([, region]) => region.has(service));
    const missing = (metadata.dependencies ?? []).filter((dependency) => dependency !== name && !isListed(dependency));
    return missing.length > 0 ? missingDependencies(missing) : null;
  }

  /**
   * Lists a registration with a new lease.
   * @param before the listed instance that it replaces
   * @param earlier the same instance, if it passes on its drain, the results of its checks and its time of registration
   */
  #beginLease({ registration, leaseId }: RegisterCommand, before?: Instance, earlier?: Instance): CommandResult {
    const { name, id } = registration;
    const maintenance = this.drains.takeFor(registration, earlier, leaseId);
    if (before) this.#catalog.remove(before);
    else this.#host.sources.displaceCopy(name, id);
    if (leaseId !== undefined) this.#continueAfter(leaseId);
    // Results from before a reboot say nothing about the programs that run now.
    const checked = earlier && isOfOtherBoot(earlier, registration) ? undefined : earlier;
    const marksFailures = this.#host.has.failedChecks;
    const checks = registration.checks && firstStates(registration, checked, this.#nextMoment(), marksFailures);
    const fresh: Instance = {
      registration,
      leaseId: this.#host.nextLeaseId++,
      status: checks ? statusOfChecks(checks) : 'up',
      // An earlier registration time that lies in the future came from a wrong clock, and is corrected here.
      registeredAtMs: Math.min(earlier?.registeredAtMs ?? this.#host.wallMs, this.#host.wallMs),
      lastHeartbeatMs: this.#host.wallMs,
      leaseRenewedAtMs: this.#host.leaseMs,
      lastHeartbeatIndex: this.#host.entryIndex,
      revision: ++this.#host.revision,
      maintenance,
      checks,
    };
    const instance = withPresumption(fresh, checks && presumptionWith(checked, checks));
    this.#catalog.add(instance);
    this.#tombstones.clear(name, id);
    this.#announce(before ? 'updated' : 'registered', instance, before ?? null);
    return registered(instance, before === undefined);
  }

  #refusalOfUnlistedId({ registration, within }: RegisterCommand): CommandRefusal | null {
    const details = refusalOfReservedId(registration, this.#host, this.#tombstones);
    if (details) return { type: 'refused', code: 'environment_refused', details };
    const refusal = this.drains.refusalOf(registration, within);
    return refusal && this.#hasRemainsOfPreview(registration) ? null : refusal;
  }

  /** Whether a preview has left a drain or a weight under the id, which this registration discards. */
  #hasRemainsOfPreview(registration: Registration): boolean {
    const tombstone = this.#tombstones.find(registration.name, registration.id);
    return yieldsTo(tombstone?.drain ?? tombstone?.kept, registration, this.#host.has);
  }

  /** Removes an instance whose id another instance takes in the same log entry. */
  removeWithoutRemains(instance: Instance): void {
    this.#remove(instance, 'deregistered');
    this.#tombstones.clear(instance.registration.name, instance.registration.id);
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

  #registerUnchanged(before: Instance): CommandResult {
    const { registration, leaseId } = before;
    const checks = before.checks?.map((state) => registeredAgain(state, this.#host));
    const instance = { ...renewed(before, this.#renewal(this.#host.wallMs)), checks };
    this.#catalog.replace(before, instance);
    // For Consul's clients, a registration is no heartbeat.
    if (!registration.compat) this.#setResult(instance, positionOfTtl(registration), heartbeatArrived);
    return registered(this.#catalog.byLease(leaseId) ?? instance, false);
  }

  #update(previous: Instance, registration: Registration): CommandResult {
    // An update that changes nothing gets no revision, so it wakes no watch and no long poll.
    if (isSame(registration, previous)) return registered(previous, false);
    const instance = { ...previous, registration, revision: ++this.#host.revision };
    this.#replace(previous, instance);
    return registered(instance, false);
  }

  /** Call this when the cluster gains the capability `storedProduction`. The instances keep their leases. */
  *movingStoredToProduction(): Sliced<void> {
    let count = 0;
    for (const row of this.#catalog.byService()) {
      if (++count % sliceInstances === 0) yield;
      const registration = movedToProduction(row);
      if (registration) this.#update(instanceOf(row), registration);
    }
  }

  *heartbeats({ leaseIds }: HeartbeatsCommand): Sliced<CommandResult> {
    const renewal = this.#renewal(this.#host.wallMs);
    let lease: RenewedLease | null = null;
    const { rows } = this.#catalog;
    const renew = (leaseId: number) => {
      const slot = this.#catalog.slotOfLease(leaseId);
      if (slot === undefined) return this.#host.locks.renew(leaseId);
      const { source, ttl } = rows.registrationAt(slot);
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
    const { registration, leaseId, checks, status, maintenance } = before;
    const { revision } = this.#host;
    if (!checks && status !== 'up') this.#replace(before, renewed(before, renewal, 'up', ++this.#host.revision));
    else this.#catalog.renew(leaseId, renewal);
    const position = checks ? positionOfTtl(registration) : -1;
    if (position >= 0 && checks?.[position]?.status !== 'passing')
      this.#setResult(renewed(before, renewal), position, heartbeatArrived);
    if (maintenance?.holders) this.#afterDrainedHeartbeat(before, renewal);
    return revision === this.#host.revision ? before : (this.#catalog.headerOfLease(leaseId) ?? before);
  }

  #afterDrainedHeartbeat(before: InstanceHeader, renewal: Renewal): void {
    const checks = checksAfterLateHeartbeat(before, this.#host);
    if (checks) this.#catalog.replace(before, { ...renewed(before, renewal), checks });
    this.drains.afterHeartbeat(before.leaseId);
  }

  deregister({ name, id, leaseId, reason }: DeregisterCommand): CommandResult {
    const instance = this.#catalog.find(name, id);
    if (!instance) return notListed;
    const isNewer = leaseId !== null && leaseId > instance.leaseId && this.#host.isLeaseOfLostData(leaseId, instance);
    if (leaseId !== null && leaseId !== instance.leaseId && !isNewer) return leaseMismatch(instance);
    this.#remove(instance, 'deregistered', reason);
    return { type: 'deregistered', deregisteredAtMs: this.#host.wallMs };
  }

  setCheck({ name, id, check, status, output }: SetCheckCommand): CommandResult {
    const before = this.#catalog.find(name, id);
    const checks = before?.registration.checks ?? [];
    const position = checks.findIndex((each) => each.id === check && !isProbed(each));
    if (!before || position < 0) return notListed;
    const renews = status !== 'critical' && checks[position]?.type === 'ttl';
    const instance = renews ? renewed(before, this.#renewal(this.#host.wallMs)) : before;
    this.#catalog.renew(before.leaseId, instance);
    this.#setResult(instance, position, { status, output });
    return { type: 'check-set' };
  }

  *reportChecks({ reports }: ReportChecksCommand): Sliced<CommandResult> {
    for (const report of reports) {
      this.#reportCheck(report);
      yield;
    }
    return { type: 'done' };
  }

  #reportCheck(report: CheckReport): void {
    const { leaseId, position, revision, removes } = report;
    const instance = this.#catalog.headerOfLease(leaseId);
    if (instance?.checks?.[position]?.revision !== revision) return;
    if (removes && removalByCheck(instance, position) <= this.#host.leaseMs)
      this.#remove(instanceOf(instance), 'expired');
    else this.#setResult(instance, position, report);
  }

  #setResult(previous: InstanceHeader, position: number, result: CheckResult): void {
    const now = this.#nextMoment();
    const checks = (previous.checks ?? []).map((state, at) =>
      at === position ? withResult(state, result, now) : state,
    );
    this.#setStates(previous, checks, presumptionWith(previous, checks));
  }

  #setStates(previous: InstanceHeader, checks: readonly CheckState[], presumed: Instance['presumed']): void {
    if (presumed === previous.presumed && checks.every((state, at) => state === previous.checks?.[at])) return;
    const instance = { ...previous, status: statusOfChecks(checks), revision: ++this.#host.revision, checks };
    this.#replace(previous, withPresumption(instance, presumed));
  }

  #nextMoment(): CheckMoment {
    return { wallMs: this.#host.wallMs, leaseMs: this.#host.leaseMs, revision: this.#host.revision + 1 };
  }

  expireOne({ leaseId, heartbeatIndex, to }: ExpiryItem): void {
    const instance = this.#catalog.headerOfLease(leaseId);
    // The expiry is void if a heartbeat was applied after the leader decided on it.
    if (instance?.lastHeartbeatIndex !== heartbeatIndex) return;
    if (instance.registration.source) return;
    if (to === 'removed') this.#remove(instanceOf(instance), 'expired');
    else if (instance.checks) this.#setResult(instance, positionOfTtl(instance.registration), heartbeatsMissing);
    else if (instance.status === 'up')
      this.#replace(instance, renewed(instance, instance, 'unhealthy', ++this.#host.revision));
    else if (shownPresumption(instance) === 'up') this.#presumeUnhealthy(instance);
  }

  #presumeUnhealthy(instance: InstanceHeader): void {
    this.#replace(instance, withPresumption({ ...instance, revision: ++this.#host.revision }, 'unhealthy'));
  }

  /** Takes a presumed instance that may be a former primary out of traffic, until the registry observes it again. */
  doubt(leaseId: number): void {
    const instance = this.#catalog.byLease(leaseId);
    if (!instance?.presumed) return;
    if (instance.checks) this.#setStates(instance, afterLostLock(instance, this.#nextMoment()), undefined);
    else this.#presumeUnhealthy(instance);
  }

  /**
   * Replays how earlier releases presumed that a silent instance still runs. Its lease is not renewed, so it expires as soon
   * as a leader of this release looks at it.
   * @returns the instance, unless a heartbeat or a failure came first
   */
  spare(item: ExpiryItem): Instance | undefined {
    const before = this.#catalog.byLease(item.leaseId);
    if (before?.lastHeartbeatIndex !== item.heartbeatIndex || before.registration.source || !isTakenAsUp(before))
      return undefined;
    const ofTtl = positionOfTtl(before.registration);
    const checks = before.checks?.map((state, at) =>
      at === ofTtl ? withResult(state, heartbeatsExcused, this.#nextMoment()) : state,
    );
    const presumed = this.#host.has.graceMarks ? 'grace' : 'up';
    if (checks) this.#setStates(before, checks, presumptionOf(before));
    else if (before.presumed !== presumed)
      this.#replace(before, renewed(before, before, 'unknown', ++this.#host.revision, presumed));
    return this.#catalog.byLease(item.leaseId);
  }

  /**
   * Restarts all leases after a cold start.
   * @param formerPrimaries the leases that get no presumption. It is `null` if nothing is presumed about any instance
   */
  *restarting(formerPrimaries: ReadonlySet<number> | null): Sliced<void> {
    const { has, routine } = this.#host;
    const { rows } = this.#catalog;
    // A routine instance keeps the time of its last heartbeat, whatever the renewal says.
    const renewal = this.#renewal(0);
    const restart = (slot: number): void => {
      const isDoubted = formerPrimaries?.has(rows.leaseIdAt(slot));
      if (formerPrimaries && !isDoubted && routine.restart(slot, renewal)) return;
      const before = rows.at(slot);
      this.#restart(before, formerPrimaries ? adaptPresumption(presumptionOf(before), before, has) : undefined);
      if (isDoubted) this.doubt(before.leaseId);
    };
    let count = 0;
    for (const slots of has.serviceOrder ? this.#catalog.slotsByService() : [this.#catalog.slots()]) {
      for (const slot of slots) {
        restart(slot);
        if (++count % sliceInstances === 0) yield;
      }
    }
  }

  /** Restarts the lease of an instance after a cold start, and forgets what heartbeats and probes have shown. */
  #restart(before: InstanceHeader, presumed: Instance['presumed']): void {
    const renewal = this.#renewal(before.lastHeartbeatMs);
    if (
      needsHeartbeats(before.registration) &&
      !before.checks &&
      (before.status !== 'unknown' || before.presumed !== presumed)
    ) {
      const after = renewed(before, renewal, 'unknown', ++this.#host.revision, presumed);
      this.#replace(before, withPresumption(after, presumed));
      return;
    }
    const instance = renewed(before, renewal);
    this.#catalog.renew(before.leaseId, renewal);
    if (!before.checks) return;
    const marksFailures = this.#host.has.uncheckedAfterColdStart;
    this.#setStates(
      instance,
      withoutResults(before, this.#nextMoment(), marksFailures, presumed === 'unhealthy'),
      presumed,
    );
  }

  /** Returns the values that restart a lease at the current log entry. */
  #renewal(lastHeartbeatMs: number): Renewal {
    return { lastHeartbeatMs, leaseRenewedAtMs: this.#host.leaseMs, lastHeartbeatIndex: this.#host.entryIndex };
  }

  /** Lists the next version of an instance, which has the current revision, and records the event. */
  #replace(previous: InstanceHeader, instance: InstanceHeader): void {
    this.#catalog.replace(previous, instance);
    this.#announce(instance.status === previous.status ? 'updated' : 'status', instance, previous);
  }

  #remove(instance: Instance, cause: Tombstone['cause'], reason?: string): void {
    const { name, id } = instance.registration;
    this.#catalog.remove(instance);
    const { has } = this.#host;
    const tombstone: Tombstone = {
      name,
      id,
      leaseId: instance.leaseId,
      cause,
      atWallMs: this.#host.wallMs,
      atLeaseMs: this.#host.leaseMs,
      ...nodeOfRemains(instance),
      ...remainsOf(instance, cause, reason),
    };
    this.#tombstones.add(adaptTombstone(tombstone, instance, has));
    // A departure can refuse the drain of its node, and hide that of another environment's instance with the same id.
    const departure = yieldsToNode(instance.registration, has)
      ? null
      : adaptDeparture(departureOf(instance, this.#host), has);
    if (departure) this.#tombstones.addDeparture(departure);
    this.#host.revision++;
    this.#announce(cause, instance, instance);
    this.drains.afterRemoval(instance, cause, reason);
  }
}

function isSame(registration: Registration, listed: Instance): boolean {
  return registrationToJson(registration) === registrationToJson(listed.registration);
}
