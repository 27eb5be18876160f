import type { Sliced } from '../base/slices.ts';
import { writeReason } from '../model/causes/recorded-reasons.ts';
import { type CheckResult, type CheckState, needsHeartbeats, statusOfChecks } from '../model/checks/checks.ts';
import type {
  CheckReport,
  Command,
  CommandResult,
  DeregisterCommand,
  ExpireCommand,
  ExpiryItem,
  HeartbeatsCommand,
  Instance,
  OpenTermCommand,
  RegisterCommand,
  RegistryEvent,
  RenewedLease,
  SetCheckCommand,
  SetMaintenanceCommand,
  Tombstone,
} from '../model/machine.ts';
import type { ChangeType, Registration } from '../model/records.ts';
import { registrationToJson } from '../model/stored/logged-registration.ts';
import type { Catalog } from './catalog/catalog.ts';
import { handOut } from './catalog/listed-service.ts';
import { type Renewal, renewed } from './catalog/renewal.ts';
import {
  firstStates,
  heartbeatArrived,
  heartbeatsMissing,
  type Moment,
  positionOfTtl,
  registeredAgain,
  removalByCheck,
  withoutResults,
  withResult,
} from './check-states.ts';
import { leaseMismatch, missingDependencies, notListed, registered } from './command-results.ts';
import { refusalAtBoundary } from './environment-boundary.ts';
import { maxClockDifferenceMs, revisionAtFounding } from './founding-numbers.ts';
import { AuditJournal } from './journal/audit-journal.ts';
import { type BeforeTerm, ClusterJournal } from './journal/cluster-journal.ts';
import { KeyStore } from './keys/key-store.ts';
import { LastChanges } from './last-changes.ts';
import {
  auditLevel,
  causesLevel,
  checkLevel,
  checksLevel,
  copiedDependenciesLevel,
  extendedChecksLevel,
  firstLevel,
  levelOf,
  locksLevel,
  mergedElectionsLevel,
  presumptionLevel,
  sourcesLevel,
} from './levels.ts';
import { Elections } from './locks/elections.ts';
import { Locks } from './locks/locks.ts';
import { maintenanceAfter, withWeightOf } from './maintenance-changes.ts';
import type { Tombstones } from './memories.ts';
import { presumptionOf, presumptionWith, withPresumption } from './presumptions.ts';
import { Copies } from './sources/copies.ts';
import { SourceTable } from './sources/source-table.ts';
import { TokenTable } from './token-table.ts';

/**
 * A command renews this many leases before it yields. The limit is a count because the state machine must not read a
 * clock.
 */
const sliceInstances = 200;

/** A read-only view of the counters and clocks of the state machine. */
export type Position = Readonly<
  Pick<CommandExecutor, 'term' | 'featureLevel' | 'revision' | 'foundingRevision' | 'wallMs' | 'leaseMs'>
>;

/** Applies each type of command to the state, and keeps the state's counters. Only `RegistryState` uses this class. */
export class CommandExecutor {
  /** The log index of the entry that is being applied, or that was applied last. */
  entryIndex = 0;
  /** The greatest Raft term whose `open-term` command has been applied. */
  term = 0;
  /** The cluster's feature level, which decides which commands the log may contain (see `levels.ts`). */
  featureLevel = firstLevel;
  /** The revision grows with every change that a reader can see. */
  revision = 0;
  /** The revision at which the cluster was founded. All revisions of earlier clusters are lower. */
  foundingRevision = 0;
  nextLeaseId = 1;
  /** The leader's wall clock at the last command, in milliseconds since the Unix epoch. It can go backwards. */
  wallMs = 0;
  /** The greatest lease clock time of all applied commands, in milliseconds. */
  leaseMs = 0;
  /** The events that the current command has produced since it last yielded. */
  events: RegistryEvent[] = [];
  readonly tokens = new TokenTable();
  /** The events of the registry itself. The journal stays empty below `causesLevel`. */
  readonly cluster = new ClusterJournal();
  readonly audit = new AuditJournal();
  readonly keys = new KeyStore(() => this.foundingRevision);
  readonly locks: Locks;
  readonly elections: Elections;
  readonly sources: SourceTable;
  readonly copies: Copies = new Copies(this);
  /** The revisions of the last changes. They are tracked only from `checksLevel` on, and `null` below that level. */
  changes: LastChanges | null = null;
  /** Who requested the command that is being applied. The events of the command record this. */
  #actor: string | undefined;
  /** Why the command that is being applied changes instances. The events of the command record this too. */
  #reason: string | undefined;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #supportedLevel: number;

  constructor(catalog: Catalog, tombstones: Tombstones, supportedLevel: number) {
    this.#catalog = catalog;
    this.locks = new Locks(this, this.keys, catalog);
    this.#tombstones = tombstones;
    this.#supportedLevel = supportedLevel;
    const { copies } = this;
    this.sources = new SourceTable({ counters: this, catalog, copies, tombstones, record: this.#record.bind(this) });
    this.elections = new Elections(catalog, {
      entryIndex: () => this.entryIndex,
      leaseMs: () => this.leaseMs,
      mayGrant: () => !this.locks.isPaused,
      isMerged: () => this.featureLevel >= mergedElectionsLevel,
      nextToken: () => this.locks.nextToken(),
      update: (previous, changed, reason, isRequested) => {
        const instance = { ...changed, revision: ++this.revision };
        catalog.replace(previous, instance);
        this.#record('updated', instance, previous, isRequested ? this.#actor : undefined, reason);
      },
    });
  }

  /**
   * Returns whether the client got `leaseId` from a registration that this cluster has no data of. That happens after a
   * backup was restored, or if another cluster ran meanwhile, for example while the disks of this one were not mounted.
   * Such a client must be told to register again, because `lease_mismatch` could make it stop for good. If its lease id
   * is smaller than the listed one, the listed lease wins while the instance is `up`.
   */
  isLeaseOfLostData(leaseId: number, { leaseId: current, registeredAtMs, status }: Instance): boolean {
    if (leaseId <= current) return leaseId < this.foundingRevision && status !== 'up';
    return leaseId < this.foundingRevision || leaseId > revisionAtFounding(registeredAtMs + maxClockDifferenceMs);
  }

  /** @param lastWriteMs the wall clock in the stamp of the previous command */
  *execute(command: Command, lastWriteMs: number): Sliced<CommandResult> {
    this.#reason = undefined;
    this.#actor = 'actor' in command ? command.actor : undefined;
    const refusal = refusalAtBoundary(command, this.#catalog, this.copies) ?? this.sources.refusalOf(command);
    if (refusal) return refusal;
    switch (command.type) {
      case 'register':
        return this.#register(command);
      case 'heartbeats':
        return yield* this.#heartbeats(command);
      case 'deregister':
        return this.#deregister(command);
      case 'set-maintenance':
        return this.#setMaintenance(command);
      case 'resign':
        return this.elections.resign(command);
      case 'set-check':
        return this.#setCheck(command);
      case 'report-checks':
        for (const report of command.reports) {
          this.#reportCheck(report);
          yield;
        }
        return { type: 'done' };
      case 'expire':
        return yield* this.#expire(command);
      case 'open-term':
        return yield* this.#openTerm(command, lastWriteMs);
      case 'note-cluster':
        if (this.featureLevel >= causesLevel) this.cluster.noted(command, this);
        return { type: 'done' };
      case 'record-audit':
        if (this.featureLevel >= auditLevel) this.audit.record(command, this.leaseMs);
        return { type: 'done' };
      case 'transact-keys':
        return this.featureLevel >= levelOf(command) ? this.keys.execute(command, this.locks) : { type: 'done' };
      case 'claim-lock':
      case 'release-claim':
      case 'revoke-lock':
      case 'create-session':
      case 'destroy-session':
        return this.featureLevel >= locksLevel ? yield* this.locks.execute(command) : { type: 'done' };
      case 'open-source':
      case 'change-source':
      case 'delete-source':
        return this.featureLevel >= sourcesLevel ? yield* this.sources.execute(command) : { type: 'done' };
      case 'advance-clock':
        return { type: 'done' };
      case 'raise-level':
        return yield* this.#raiseLevel(command.featureLevel);
      case 'create-token':
      case 'delete-token':
      case 'note-token-use':
        return this.tokens.execute(command, this.wallMs);
    }
  }

  #register({ registration, validateDependencies, updatesRevision, leaseId }: RegisterCommand): CommandResult {
    const { name, id, metadata } = registration;
    const before = this.#catalog.find(name, id);
    if (updatesRevision !== undefined && before?.revision !== updatesRevision) return { type: 'done' };
    if (before && leaseId !== undefined && leaseId < before.leaseId) return leaseMismatch(before);
    if (validateDependencies) {
      const copies = this.featureLevel >= copiedDependenciesLevel ? [...this.copies.all()] : [];
      const isListed = (service: string) =>
        this.#catalog.has(service) || copies.some(([, region]) => region.has(service));
      const missing = (metadata.dependencies ?? []).filter(
        (dependency) => dependency !== name && !isListed(dependency),
      );
      if (missing.length > 0) return missingDependencies(missing);
    }
    if (before && updatesRevision !== undefined) return this.#update(before, registration);
    // A permanent instance has no process that could have restarted, so an identical registration keeps its lease.
    if (before && registration.permanent && isSame(registration, before)) return this.#registerUnchanged(before);
    if (before) this.#catalog.remove(before);
    else this.sources.displaceCopy(name, id);
    if (leaseId !== undefined) this.#continueAfter(leaseId);
    const checks = registration.checks && firstStates(registration, before, this.#nextMoment());
    const fresh: Instance = {
      registration,
      leaseId: this.nextLeaseId++,
      status: checks ? statusOfChecks(checks) : 'up',
      // An earlier registration time that lies in the future came from a wrong clock, and is corrected here.
      registeredAtMs: Math.min(before?.registeredAtMs ?? this.wallMs, this.wallMs),
      lastHeartbeatMs: this.wallMs,
      leaseRenewedAtMs: this.leaseMs,
      lastHeartbeatIndex: this.entryIndex,
      revision: ++this.revision,
      // An instance that restarts under the same id is still the one that an operator drains.
      maintenance: registration.compat ? withWeightOf(registration, before) : before?.maintenance,
      checks,
    };
    const instance = withPresumption(fresh, checks && presumptionWith(before, checks));
    this.#catalog.add(instance);
    this.#tombstones.clear(name, id);
    this.#announce(before ? 'updated' : 'registered', instance, before ?? null);
    return registered(instance, before === undefined);
  }

  /**
   * Makes sure that the next lease id is greater than the one that the client had. If this cluster continues from older
   * data, the client's id can come from a later cluster, and an old process with such an id could otherwise take the
   * instance back. An id that is too large for the current time cannot be real, and is ignored.
   */
  #continueAfter(leaseId: number): void {
    if (leaseId <= revisionAtFounding(this.wallMs + maxClockDifferenceMs)) {
      this.nextLeaseId = Math.max(this.nextLeaseId, leaseId + 1);
    }
  }

  #registerUnchanged(before: Instance): CommandResult {
    const { registration, leaseId } = before;
    const checks = before.checks?.map((state) => registeredAgain(state, this));
    const instance = { ...renewed(before, this.#renewal(this.wallMs)), checks };
    this.#catalog.replace(before, instance);
    // For Consul's clients, a registration is no heartbeat.
    if (!registration.compat) this.#setResult(instance, positionOfTtl(registration), heartbeatArrived);
    return registered(this.#catalog.byLease(leaseId) ?? instance, false);
  }

  #update(previous: Instance, registration: Registration): CommandResult {
    // An update that changes nothing gets no revision, so it wakes no watch and no long poll.
    if (isSame(registration, previous)) return registered(previous, false);
    const instance = { ...previous, registration, revision: ++this.revision };
    this.#replace(previous, instance);
    return registered(instance, false);
  }

  *#heartbeats({ leaseIds }: HeartbeatsCommand): Sliced<CommandResult> {
    const renewal = this.#renewal(this.wallMs);
    let lease: RenewedLease | null = null;
    const renew = (leaseId: number) => {
      const entry = this.#catalog.entryOfLease(leaseId);
      if (!entry) return this.locks.renew(leaseId);
      const { registration, checks } = entry.instance;
      if (registration.source) return null;
      if (!checks && entry.instance.status !== 'up')
        this.#replace(handOut(entry), renewed(entry.instance, renewal, 'up', ++this.revision));
      else this.#catalog.renew(entry, renewal);
      const position = checks ? positionOfTtl(registration) : -1;
      if (position >= 0 && checks?.[position]?.status !== 'passing')
        this.#setResult(handOut(entry), position, heartbeatArrived);
      const { ttl } = registration;
      const { status, leaderToken } = entry.instance;
      if (leaderToken !== undefined) return { status, lastHeartbeatMs: this.wallMs, ttl, leaderToken };
      // Most instances share one `ttl` object, so consecutive leases can share one result object.
      if (lease?.ttl !== ttl || lease.status !== status) lease = { status, lastHeartbeatMs: this.wallMs, ttl };
      return lease;
    };
    const leases: (RenewedLease | null)[] = [];
    for (const leaseId of leaseIds) {
      if (leases.length > 0 && leases.length % sliceInstances === 0) yield;
      leases.push(renew(leaseId));
    }
    return { type: 'heartbeats', leases };
  }

  #deregister({ name, id, leaseId, reason }: DeregisterCommand): CommandResult {
    const instance = this.#catalog.find(name, id);
    if (!instance) return notListed;
    const isNewer = leaseId !== null && leaseId > instance.leaseId && this.isLeaseOfLostData(leaseId, instance);
    if (leaseId !== null && leaseId !== instance.leaseId && !isNewer) return leaseMismatch(instance);
    if (this.featureLevel >= causesLevel) this.#reason = reason;
    this.#remove(instance, 'deregistered');
    return { type: 'deregistered', deregisteredAtMs: this.wallMs };
  }

  #setMaintenance(command: SetMaintenanceCommand): CommandResult {
    const previous = this.#catalog.find(command.name, command.id);
    if (!previous) return notListed;
    if (this.featureLevel >= causesLevel) this.#reason = command.note;
    const { maintenance, stored, isChanged } = maintenanceAfter(command, previous.maintenance, this.featureLevel);
    if (!isChanged) return { type: 'maintenance', revision: previous.revision, ...maintenance };
    const instance = { ...previous, revision: ++this.revision, maintenance: stored };
    this.#replace(previous, instance);
    return { type: 'maintenance', revision: instance.revision, ...maintenance };
  }

  #setCheck({ name, id, check, status, output }: SetCheckCommand): CommandResult {
    const entry = this.#catalog.entry(name, id);
    const position = entry ? positionOfTtl(entry.instance.registration) : -1;
    if (!entry || entry.instance.registration.checks?.[position]?.id !== check) return notListed;
    if (status !== 'critical') this.#catalog.renew(entry, this.#renewal(this.wallMs));
    this.#setResult(handOut(entry), position, { status, output });
    return { type: 'check-set' };
  }

  #reportCheck(report: CheckReport): void {
    const { leaseId, position, revision, removes } = report;
    const instance = this.#catalog.byLease(leaseId);
    if (instance?.checks?.[position]?.revision !== revision) return;
    if (removes && removalByCheck(instance, position) <= this.leaseMs) this.#remove(instance, 'expired');
    else this.#setResult(instance, position, report);
  }

  #setResult(previous: Instance, position: number, result: CheckResult): void {
    const now = this.#nextMoment();
    const checks = (previous.checks ?? []).map((state, at) =>
      at === position ? withResult(state, result, now) : state,
    );
    this.#setStates(previous, checks, presumptionWith(previous, checks));
  }

  #setStates(previous: Instance, checks: readonly CheckState[], presumed: Instance['presumed']): void {
    if (presumed === previous.presumed && checks.every((state, at) => state === previous.checks?.[at])) return;
    const instance = { ...previous, status: statusOfChecks(checks), revision: ++this.revision, checks };
    this.#replace(previous, withPresumption(instance, presumed));
  }

  #nextMoment(): Moment {
    return { wallMs: this.wallMs, leaseMs: this.leaseMs, revision: this.revision + 1 };
  }

  *#expire({ term, items }: ExpireCommand): Sliced<CommandResult> {
    // The command is ignored if it comes from the leader of another term, whose knowledge may be out of date (lease
    // expiry after pause).
    if (term !== this.term) return { type: 'done' };
    yield* this.sources.expiring(items);
    for (const item of items) {
      if (this.locks.leases.get(item.leaseId)) yield* this.locks.expiring(item);
      else this.#expireOne(item);
      // The loop yields after each item, because removing an instance with a thousand tags takes milliseconds.
      yield;
    }
    return { type: 'done' };
  }

  #expireOne({ leaseId, heartbeatIndex, to }: ExpiryItem): void {
    const instance = this.#catalog.byLease(leaseId);
    // The expiry is void if a heartbeat was applied after the leader decided on it.
    if (instance?.lastHeartbeatIndex !== heartbeatIndex) return;
    if (instance.registration.source) return;
    if (to === 'removed') this.#remove(instance, 'expired');
    else if (instance.checks) this.#setResult(instance, positionOfTtl(instance.registration), heartbeatsMissing);
    else if (instance.status === 'up')
      this.#replace(instance, { ...instance, status: 'unhealthy', revision: ++this.revision });
    else if (instance.presumed === 'up')
      this.#replace(instance, withPresumption({ ...instance, revision: ++this.revision }, 'unhealthy'));
  }

  *#raiseLevel(featureLevel: number): Sliced<CommandResult> {
    checkLevel(featureLevel, this.#supportedLevel);
    const merges = this.featureLevel < mergedElectionsLevel && featureLevel >= mergedElectionsLevel;
    this.featureLevel = Math.max(this.featureLevel, featureLevel);
    if (this.featureLevel >= checksLevel) this.changes ??= new LastChanges({ since: this.revision });
    if (merges) yield* this.elections.merging();
    return { type: 'done' };
  }

  *#openTerm(command: OpenTermCommand, lastWriteMs: number): Sliced<CommandResult> {
    const { term, coldStart, featureLevel = 0 } = command;
    yield* this.#raiseLevel(featureLevel);
    // Every log begins with an `open-term` command, so entry 1 is the founding of the cluster.
    if (this.entryIndex === 1) {
      this.foundingRevision = revisionAtFounding(this.wallMs);
      this.revision = this.foundingRevision;
      this.nextLeaseId = this.revision + 1;
    }
    if (this.featureLevel >= causesLevel) this.#recordTerm(command, lastWriteMs);
    // A restore sets the term of the backup to 0.
    if (this.term === 0 && this.entryIndex > 1 && this.featureLevel >= locksLevel) {
      yield* this.locks.pausing();
      yield* this.elections.endingAll();
    }
    // A backup can be days old, so nothing is presumed about its instances.
    const presumes = this.term !== 0 && this.featureLevel >= presumptionLevel;
    if (coldStart || this.term === 0) yield* this.sources.restarting(this.#reason, presumes);
    if (coldStart) {
      // Another cluster may have run while this one was down. New lease ids must be greater than all of its ids.
      this.nextLeaseId = Math.max(this.nextLeaseId, revisionAtFounding(this.wallMs) + 1);
      yield* this.locks.restarting();
      let count = 0;
      for (const before of this.#catalog.all()) {
        this.#restart(before, presumes ? presumptionOf(before) : undefined);
        if (++count % sliceInstances === 0) yield;
      }
    }
    this.term = Math.max(this.term, term);
    return { type: 'done' };
  }

  #recordTerm(command: OpenTermCommand, lastWriteMs: number): void {
    // A restore sets the term of the backup to 0.
    const origin: BeforeTerm['origin'] =
      this.entryIndex === 1 ? 'founding' : this.term === 0 ? 'backup' : 'earlier-term';
    this.cluster.termOpened(
      command,
      { origin, lastWriteMs, wasWriting: this.#catalog.size + this.copies.size > 0 },
      this,
    );
    if (origin === 'backup') this.#reason = writeReason({ kind: 'registry-restored' });
    else if (command.leaderlessMs) this.#reason = writeReason({ kind: 'registry-leaderless' });
  }

  /** Restarts the lease of an instance after a cold start, and forgets what heartbeats and probes have shown. */
  #restart(before: Instance, presumed: Instance['presumed']): void {
    const renewal = this.#renewal(before.lastHeartbeatMs);
    if (
      needsHeartbeats(before.registration) &&
      !before.checks &&
      (before.status !== 'unknown' || before.presumed !== presumed)
    ) {
      this.#replace(before, withPresumption(renewed(before, renewal, 'unknown', ++this.revision), presumed));
      return;
    }
    const instance = renewed(before, renewal);
    this.#catalog.replace(before, instance);
    if (!before.checks) return;
    const marksFailures = this.featureLevel >= extendedChecksLevel;
    this.#setStates(instance, withoutResults(before, this.#nextMoment(), marksFailures), presumed);
  }

  /** Returns the values that restart a lease at the current log entry. */
  #renewal(lastHeartbeatMs: number): Renewal {
    return { lastHeartbeatMs, leaseRenewedAtMs: this.leaseMs, lastHeartbeatIndex: this.entryIndex };
  }

  /** Lists the next version of an instance, which has the current revision, and records the event. */
  #replace(previous: Instance, instance: Instance): void {
    this.#catalog.replace(previous, instance);
    this.#announce(instance.status === previous.status ? 'updated' : 'status', instance, previous);
  }

  #remove(instance: Instance, cause: Tombstone['cause']): void {
    const { name, id } = instance.registration;
    this.#catalog.remove(instance);
    this.#tombstones.add({
      name,
      id,
      leaseId: instance.leaseId,
      cause,
      atWallMs: this.wallMs,
      atLeaseMs: this.leaseMs,
    });
    this.revision++;
    this.#announce(cause, instance, instance);
  }

  /** Records the event for the change that produced the current revision. */
  #announce(type: ChangeType, instance: Instance, previous: Instance | null): void {
    const isCandidate = instance.registration.candidate || previous?.registration.candidate;
    const after = isCandidate ? this.elections.changed(type, instance, previous) : instance;
    this.#record(type, after, previous, this.#actor, this.#reason);
  }

  #record(type: ChangeType, instance: Instance, previous: Instance | null, actor?: string, reason?: string): void {
    const { name, datacenter } = instance.registration;
    const service = (datacenter === undefined ? this.#catalog : this.copies.of(datacenter))?.service(name);
    const serviceSize = service?.size ?? 0;
    const { revision, wallMs: atMs } = this;
    const event = { type, revision, atMs, instance, previous, serviceSize, actor, reason };
    this.events.push(event);
    service?.changed(this.wallMs);
    if (datacenter === undefined) {
      this.changes?.note(event);
      this.locks.sessions.instanceChanged(instance.registration);
    } else this.copies.note(event);
  }
}

function isSame(registration: Registration, listed: Instance): boolean {
  return registrationToJson(registration) === registrationToJson(listed.registration);
}
