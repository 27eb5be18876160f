import { ReportGuard } from '../../shared/base/report-guard.ts';
import type { Sliced } from '../../shared/base/slices.ts';
import { nodeLimitOf, owningNodeOf } from '../../shared/replicated/access/node-limits.ts';
import { writeReason } from '../../shared/replicated/causes/recorded-reasons.ts';
import { firstIndexAtFounding } from '../../shared/replicated/consul/indexes.ts';
import { type Capabilities, capabilitiesAt, firstLevel } from '../../shared/replicated/feature-levels.ts';
import type { InstanceHeader } from '../../shared/replicated/instance-header.ts';
import type { RevokeLockCommand } from '../../shared/replicated/locks/lease-commands.ts';
import type {
  AlignRostersCommand,
  Command,
  CommandRefusal,
  CommandResult,
  ExpectCommand,
  ExpireCommand,
  ExpiryItem,
  Instance,
  OpenTermCommand,
  RaiseLevelCommand,
  RegistryEvent,
  TokenCommand,
  Tombstone,
} from '../../shared/replicated/machine.ts';
import { leftOnPurpose } from '../../shared/replicated/nodes/departure.ts';
import { agentService, standsForNodes } from '../../shared/replicated/nodes/nodes.ts';
import { ownerOf } from '../../shared/replicated/owners.ts';
import type { ChangeType } from '../../shared/replicated/records.ts';
import type { Catalog } from './catalog/catalog.ts';
import { EventPacker } from './catalog/packed-events.ts';
import { instanceOf } from './catalog/packed-registration.ts';
import type { Change } from './catalog/status-runs.ts';
import { CheckCommands } from './check-commands.ts';
import { Drains } from './drains/drains.ts';
import { InstanceDrains } from './drains/instance-drains.ts';
import { inOrderOfRemoval } from './drains/process-drains.ts';
import { refusalAtBoundary, refusalOfTakenId } from './environment-boundary.ts';
import { findingFormerPrimaries } from './former-primaries.ts';
import { maxClockDifferenceMs, revisionAtFounding } from './founding-numbers.ts';
import { InstanceChanges } from './instance-changes.ts';
import { InstanceFeatures } from './instance-features.ts';
import { InstanceLifecycle } from './instance-lifecycle.ts';
import { AuditJournal } from './journal/audit-journal.ts';
import { type BeforeTerm, ClusterJournal } from './journal/cluster-journal.ts';
import { KeptNames } from './kept-names.ts';
import { KeyStore } from './keys/key-store.ts';
import { LastChanges } from './last-changes.ts';
import { isIgnoredAt } from './legacy/ignored-commands.ts';
import { spare } from './legacy/spared-instances.ts';
import { withoutClaims } from './legacy/stored-claims.ts';
import { movingStoredToProduction } from './legacy/stored-production.ts';
import { checkLevel } from './levels.ts';
import { Elections } from './locks/elections.ts';
import { Locks, restorePauseMs } from './locks/locks.ts';
import type { Tombstones } from './memories.ts';
import { type InstanceGroup, nameEventOf } from './name-events.ts';
import { NodeBoundary } from './node-boundary.ts';
import { NodeInvitationTable } from './node-invitation-table.ts';
import type { Projection, ProjectionFactory } from './projection.ts';
import { RoutineChanges } from './routine-changes.ts';
import { Copies } from './sources/copies.ts';
import { SourceTable } from './sources/source-table.ts';
import { refusalOfTakenName } from './taken-node-names.ts';
import { TokenTable } from './token-table.ts';
import { lostIdReason } from './yielding-previews.ts';

/** A read-only view of the counters and clocks of the state machine. */
export type Position = Readonly<
  Pick<
    CommandExecutor,
    'term' | 'featureLevel' | 'has' | 'revision' | 'foundingRevision' | 'firstIndex' | 'wallMs' | 'leaseMs'
  >
>;

/**
 * Hands each command to the part of the state that applies it, and keeps the counters, the terms and the events that all
 * parts share. Only `RegistryState` uses this class.
 */
export class CommandExecutor<Reader = unknown> {
  /** The log index of the entry that is being applied, or that was applied last. */
  entryIndex = 0;
  /** The greatest Raft term whose `open-term` command has been applied. */
  term = 0;
  /** The cluster's feature level, which decides which commands the log may contain and which capabilities it `has`. */
  featureLevel = firstLevel;
  /** The revision grows with every change that a reader can see. */
  revision = 0;
  /** The revision at which the cluster was founded. All revisions of earlier clusters are lower. */
  foundingRevision = 0;
  /** See `IndexOrigin.firstIndex`. */
  firstIndex?: number | undefined = undefined;
  nextLeaseId = 1;
  /** The leader's wall clock at the last command, in milliseconds since the Unix epoch. It can go backwards. */
  wallMs = 0;
  /** The greatest lease clock time of all applied commands, in milliseconds. */
  leaseMs = 0;
  /** The events that the current command has produced since it last yielded. */
  events: Change[] = [];
  /** The name events of the current entry that got no revision, because the cluster lacks the capability `keptNames`. */
  readonly unrecorded: RegistryEvent[] = [];
  readonly tokens = new TokenTable();
  readonly nodeInvitations: NodeInvitationTable;
  /** The events of the registry itself. The journal stays empty without the capability `clusterEvents`. */
  readonly cluster = new ClusterJournal();
  readonly audit = new AuditJournal();
  readonly keys: KeyStore = new KeyStore(() => this);
  readonly locks: Locks;
  readonly elections: Elections;
  readonly sources: SourceTable;
  readonly routine: RoutineChanges;
  readonly copies: Copies = new Copies(this, (region) => this.keptNames.endRegion(region));
  readonly keptNames: KeptNames;
  /** Catches the errors of the projection and the journals. */
  readonly guard = new ReportGuard();
  /** No result of a command may depend on the projection. */
  readonly projection: Projection & Reader;
  /** The revisions of the last changes. They are `null` without the capability `lastChanges`. */
  changes: LastChanges | null = null;
  /** Who requested the command that is being applied. The events of the command record this. */
  #actor: string | undefined;
  /** Why the command that is being applied changes instances. The events of the command record this too. */
  #reason: string | undefined;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #instances: InstanceChanges;
  readonly #lifecycle: InstanceLifecycle;
  readonly #checks: CheckCommands;
  readonly #drains: Drains;
  readonly #packer = new EventPacker();
  readonly #nodes: NodeBoundary;
  readonly #supportedLevel: number;

  constructor(
    createProjection: ProjectionFactory<Reader>,
    catalog: Catalog,
    tombstones: Tombstones,
    supportedLevel: number,
  ) {
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.keptNames = new KeptNames(this, catalog, this.#recordName.bind(this));
    this.projection = createProjection({ catalog, keptNames: this.keptNames, guard: this.guard, position: this });
    this.locks = new Locks(this, this.keys, catalog);
    this.nodeInvitations = new NodeInvitationTable(this.tokens, catalog, this.locks.sessions);
    this.routine = new RoutineChanges(this, catalog, () => ({ actor: this.#actor, reason: this.#reason }));
    this.#instances = new InstanceChanges(this, catalog, this.#announce.bind(this));
    const drains = new InstanceDrains(this, catalog, tombstones, this.#instances.replace.bind(this.#instances));
    const features = new InstanceFeatures(this, catalog, tombstones, drains);
    this.#lifecycle = new InstanceLifecycle(this, catalog, tombstones, this.#instances, features);
    this.#checks = new CheckCommands(catalog, this.#instances, this.#lifecycle);
    this.#drains = new Drains(this, catalog, drains, (command, reason, via) => {
      this.#reason = reason;
      return drains.set(command, via);
    });
    this.#supportedLevel = supportedLevel;
    const { copies, keys, locks } = this;
    this.sources = new SourceTable({
      counters: this,
      catalog,
      copies,
      tombstones,
      record: this.#record.bind(this),
      removePreview: this.removePreview.bind(this),
    });
    this.elections = new Elections(catalog, {
      entryIndex: () => this.entryIndex,
      leaseMs: () => this.leaseMs,
      mayGrant: () => !this.locks.isPaused,
      isMerged: () => this.has.mergedElections,
      nodeOf: ({ registration }) => (this.has.nodeLimits ? owningNodeOf(registration) : undefined),
      nextToken: () => this.locks.nextToken(),
      update: (previous, changed, reason, isRequested) => {
        const instance = { ...changed, revision: ++this.revision };
        catalog.replace(previous, instance);
        this.#record('updated', instance, previous, isRequested ? this.#actor : undefined, reason);
      },
    });
    const { elections } = this;
    this.#nodes = new NodeBoundary({ position: this, catalog, copies, tombstones, drains, keys, locks, elections });
  }

  /** The capabilities of the cluster's feature level. */
  get has(): Capabilities {
    return capabilitiesAt(this.featureLevel);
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
    const refusal = this.#findRefusal(command);
    if (refusal) return refusal;
    if (isIgnoredAt(this.featureLevel, command)) return { type: 'done' };
    switch (command.type) {
      case 'register':
        return this.#lifecycle.register(command);
      case 'heartbeats':
        return yield* this.#lifecycle.heartbeats(command, this.locks);
      case 'deregister':
        return this.#deregister(command);
      case 'set-maintenance':
        return this.#drains.ofInstance(command);
      case 'set-node-maintenance':
        return this.#drains.ofNode(command);
      case 'expect':
        return this.#expect(command);
      case 'align-rosters':
        return yield* this.#alignRosters(command);
      case 'resign':
        return this.elections.resign(command);
      case 'set-check':
        return this.#checks.set(command);
      case 'report-checks':
        return yield* this.#checks.reporting(inOrderOfRemoval(command.reports, this.#catalog, this.has), this.leaseMs);
      case 'expire':
        return yield* this.#expire(command);
      case 'open-term':
        return yield* this.#openTerm(command, lastWriteMs);
      case 'note-cluster':
        this.#journal(() => this.cluster.noted(command, this));
        return { type: 'done' };
      case 'record-audit':
        this.#journal(() => this.audit.record(command, this.leaseMs));
        return { type: 'done' };
      case 'transact-keys':
        return this.keys.execute(command, this.locks);
      case 'revoke-lock':
        return this.#revoke(command);
      case 'claim-lock':
      case 'release-claim':
      case 'create-session':
      case 'destroy-session':
        return yield* this.locks.execute(command);
      case 'open-source':
      case 'change-source':
      case 'delete-source':
        return yield* this.sources.execute(command);
      case 'advance-clock':
        return { type: 'done' };
      case 'raise-level':
        return yield* this.#raiseLevel(command);
      case 'create-token':
      case 'note-token-use':
        return this.tokens.execute(command, this.wallMs, this.revision);
      case 'delete-token':
      case 'update-token':
        return this.#changeToken(command);
      case 'invite-nodes':
      case 'revoke-node-invitation':
      case 'enrol-node':
        return this.nodeInvitations.execute(command, this.wallMs);
    }
  }

  /**
   * The first point of the lifecycle begins here, with the rules that come before any operation. They refuse a command that
   * takes what has another owner, or that reaches beyond the node or the environments of its caller.
   */
  #findRefusal(command: Command): CommandRefusal | null {
    const { has } = this;
    const taken = command.type === 'register' && has.guardedIds && refusalOfTakenId(command, this.#catalog);
    if (taken) return { type: 'refused', code: 'environment_refused', details: taken };
    const limit = nodeLimitOf(command);
    const crossing = limit && this.#nodes.crossingOf(command, limit);
    if (crossing) return { type: 'refused', code: 'other_node', details: crossing };
    const refusal = refusalAtBoundary(command, this.#catalog, this.copies, has) ?? this.sources.refusalOf(command);
    if (refusal) return refusal;
    return command.type === 'register' && has.exclusiveNodeNames ? refusalOfTakenName(command, this.#catalog) : null;
  }

  /** Removes the local instance of a preview whose id goes to another environment. It leaves nothing under that id. */
  removePreview(instance: Instance): void {
    const { name, id, source } = instance.registration;
    this.#reason = lostIdReason;
    if (source) this.sources.displace(instance, lostIdReason);
    else {
      this.#lifecycle.remove(instance, 'deregistered');
      this.#tombstones.clear(name, id);
    }
    this.#reason = undefined;
  }

  /** Only a token of the node itself can end the node's token, because the right to write is no right on tokens. */
  #deregister(command: Extract<Command, { type: 'deregister' }>): CommandResult {
    if (this.has.reasons) this.#reason = command.reason;
    const limit = nodeLimitOf(command);
    if (command.reason !== leftOnPurpose || !limit?.isOfToken) return this.#lifecycle.deregister(command);
    const listed = this.#catalog.registrationOf(command.name, command.id);
    const result = this.#lifecycle.deregister(command);
    if (listed && ownerOf(listed) === 'node' && !this.#catalog.registrationOf(command.name, command.id)) {
      this.nodeInvitations.endTokensOf(limit.node, command.actor, this.wallMs);
    }
    return result;
  }

  /** A lock of that name goes first, so that the revocation of a lock has no effect on an election. */
  #revoke(command: RevokeLockCommand): CommandResult {
    const lock = this.locks.claims.revoke(command);
    if (lock || command.fencingToken !== undefined || !this.elections.endRestoredHandover(command))
      return { type: 'revoked', lock };
    const { name, environment } = command;
    return { type: 'revoked', lock: { name, ...(environment && { environment }), waiting: 0, next: [] } };
  }

  #expect(command: ExpectCommand): CommandResult {
    this.projection.expect(command.name, command.environment, command.count, {
      atMs: this.wallMs,
      revision: this.revision,
    });
    if (command.count === 0) this.keptNames.retire(command.name, command.environment);
    this.#journal(() => this.cluster.expected(command, this));
    return { type: 'expected' };
  }

  *#alignRosters(command: AlignRostersCommand): Sliced<CommandResult> {
    const { revision, atMs } = command;
    const isUnchanged = (name: string): boolean => {
      const listed = this.#catalog.service(name);
      if (listed) return (this.changes?.ofService(name, listed.revision) ?? this.revision) <= revision;
      return !this.projection.hasChangedAfter(name, revision);
    };
    // The boot of a node and `expect` change rosters without an event of their service.
    const isOvertaken =
      !isUnchanged(agentService) ||
      this.cluster.events.entries.some(
        (event) => event.type === 'expected' && event.atMs >= atMs && event.revision >= revision,
      );
    const part = this.has.keptNames ? command : withoutClaims(command);
    if (!isOvertaken) yield* this.projection.aligning(part, isUnchanged, this.wallMs, this.has.emptyRosters);
    return { type: 'done' };
  }

  /** No result of a command depends on a journal, so an error loses only the new entry. */
  #journal(write: () => void): void {
    this.guard.run('journal', write);
  }

  /** Call this before each command. The clocks must have the values of its stamp. */
  forgetOldJournalEntries(): void {
    try {
      this.cluster.events.forget(this.leaseMs);
      this.audit.forget(this.leaseMs);
    } catch (error) {
      this.guard.caught('journal', error);
    }
  }

  readonly noteDroppedDrain = (tombstone: Tombstone): void =>
    this.#journal(() => this.cluster.drainDropped(tombstone, this));

  #changeToken(command: TokenCommand): CommandResult {
    const result = this.tokens.execute(command, this.wallMs, this.revision);
    this.nodeInvitations.endOrphans();
    return result;
  }

  *#expire({ term, items }: ExpireCommand): Sliced<CommandResult> {
    // The command is ignored if it comes from the leader of another term, whose knowledge may be out of date (lease
    // expiry after pause).
    if (term !== this.term) return { type: 'done' };
    yield* this.sources.expiring(items);
    let losesLock = false;
    for (const item of inOrderOfRemoval(items, this.#catalog, this.has)) {
      const lease = this.locks.leases.get(item.leaseId);
      losesLock ||= lease?.kind === 'session' && this.locks.sessions.holdsLock(lease.session.id);
      if (lease) yield* this.locks.expiring(item);
      else if (item.to === 'presumed') this.#spare(item);
      else this.#lifecycle.expire(item);
      // The loop yields after each item, because removing an instance with a thousand tags takes milliseconds.
      yield;
    }
    if (losesLock) yield* this.#doubtingFormerPrimaries();
    return { type: 'done' };
  }

  /** Finds nothing without the capability `lostLocks`. */
  #findingFormerPrimaries(isColdStart: boolean): Sliced<ReadonlySet<number>> {
    return findingFormerPrimaries(this.#catalog, this.locks.sessions.lostLocks, this.leaseMs, isColdStart);
  }

  *#doubtingFormerPrimaries(): Sliced<void> {
    for (const leaseId of yield* this.#findingFormerPrimaries(false)) {
      this.#instances.doubt(leaseId);
      yield;
    }
  }

  #spare(item: ExpiryItem): void {
    if (!this.has.massSilence) return;
    this.#reason = writeReason({ kind: 'mass-silence' });
    const spared = spare(item, this, this.#catalog, this.#instances);
    this.#reason = undefined;
    if (spared?.leaderToken !== undefined) this.elections.deposeSilent(spared);
  }

  *#raiseLevel({ featureLevel, keptNames = [] }: Omit<RaiseLevelCommand, 'type'>): Sliced<CommandResult> {
    checkLevel(featureLevel, this.#supportedLevel);
    const had = this.has;
    this.featureLevel = Math.max(this.featureLevel, featureLevel);
    if (this.has.lastChanges) this.changes ??= new LastChanges({ since: this.revision });
    if (this.has.mergedElections && !had.mergedElections) yield* this.elections.merging();
    if (this.has.storedProduction && !had.storedProduction)
      yield* movingStoredToProduction(this.#catalog, this.#instances);
    if (this.has.keptNames && !had.keptNames) yield* this.keptNames.adopting(keptNames);
    return { type: 'done' };
  }

  *#openTerm(command: OpenTermCommand, lastWriteMs: number): Sliced<CommandResult> {
    const { term, coldStart, featureLevel = 0 } = command;
    yield* this.#raiseLevel({ featureLevel });
    // Every log begins with an `open-term` command, so entry 1 is the founding of the cluster.
    if (this.entryIndex === 1) {
      this.foundingRevision = revisionAtFounding(this.wallMs);
      this.revision = this.foundingRevision;
      this.nextLeaseId = this.revision + 1;
      if (this.has.smallIndexes) this.firstIndex = firstIndexAtFounding(this.wallMs);
    }
    if (this.has.clusterEvents) this.#recordTerm(command, lastWriteMs);
    // A restore sets the term of the backup to 0.
    if (this.term === 0 && this.entryIndex > 1 && this.has.locks) {
      yield* this.locks.pausing();
      yield* this.elections.endingAll(this.has.restoredHolders ? restorePauseMs : Number.POSITIVE_INFINITY);
    }
    // A backup can be days old, so nothing is presumed about its instances.
    const presumes = this.term !== 0 && this.has.presumptions;
    if (coldStart || this.term === 0) yield* this.sources.restarting(this.#reason, presumes);
    if (coldStart) {
      // Another cluster may have run while this one was down. New lease ids must be greater than all of its ids.
      this.nextLeaseId = Math.max(this.nextLeaseId, revisionAtFounding(this.wallMs) + 1);
      yield* this.locks.restarting();
      yield* this.#lifecycle.restarting(presumes ? yield* this.#findingFormerPrimaries(true) : null);
    }
    this.term = Math.max(this.term, term);
    return { type: 'done' };
  }

  #recordTerm(command: OpenTermCommand, lastWriteMs: number): void {
    // A restore sets the term of the backup to 0.
    const origin: BeforeTerm['origin'] =
      this.entryIndex === 1 ? 'founding' : this.term === 0 ? 'backup' : 'earlier-term';
    const wasWriting = this.#catalog.size + this.copies.size > 0;
    this.#journal(() => this.cluster.termOpened(command, { origin, lastWriteMs, wasWriting }, this));
    if (origin === 'backup') this.#reason = writeReason({ kind: 'registry-restored' });
    else if (command.leaderlessMs) this.#reason = writeReason({ kind: 'registry-leaderless' });
  }

  /** Records the event for the change that produced the current revision. */
  #announce(type: ChangeType, instance: InstanceHeader, previous: InstanceHeader | null): void {
    if (instance.registration.candidate || previous?.registration.candidate) {
      const before = previous && instanceOf(previous);
      this.#record(type, this.elections.changed(type, instanceOf(instance), before), before, this.#actor, this.#reason);
    } else this.#record(type, instance, previous, this.#actor, this.#reason);
  }

  /** A part that this method tells about a change of status must also be told by `RoutineChanges`, if that concerns it. */
  #record(
    type: ChangeType,
    instance: InstanceHeader,
    previous: InstanceHeader | null,
    actor?: string,
    reason?: string,
  ): void {
    const { name, datacenter } = instance.registration;
    const service = (datacenter === undefined ? this.#catalog : this.copies.of(datacenter))?.service(name);
    const serviceSize = service?.size ?? 0;
    const { revision, wallMs: atMs } = this;
    const header = { type, revision, atMs, instance, previous, serviceSize, actor, reason };
    const event = this.#packer.eventOf(header, service);
    this.events.push(event);
    service?.changed(this.wallMs);
    this.keptNames.take(header, service);
    if (datacenter === undefined) {
      this.changes?.note(header);
      this.projection.take(event, header);
      this.locks.sessions.instanceChanged(header);
      if (standsForNodes(name) && (type === 'deregistered' || type === 'expired')) this.#nodeRemoved(instance);
    } else this.copies.note(header);
  }

  /** Gives a revision to a change of the environments that have a service or keep its name. */
  #recordName(group: InstanceGroup): void {
    if (!this.has.keptNames) {
      this.unrecorded.push(nameEventOf(group, this.revision, this.wallMs));
      return;
    }
    const event = nameEventOf(group, ++this.revision, this.wallMs);
    this.events.push(event);
    const { service, region } = group;
    if (region === undefined) this.changes?.noteRevision(service, this.revision, this.#catalog.has(service));
    // The environments of this region also decide which copies a lookup gets.
    this.copies.noteRevision(service, this.revision);
  }

  #nodeRemoved(header: InstanceHeader): void {
    const { registration } = instanceOf(header);
    const node = ownerOf(registration) === 'node' && owningNodeOf(registration);
    if (node && this.has.departedTokens) this.nodeInvitations.nodeRemoved(node);
  }
}
