import type { ReportGuard } from '../../shared/base/report-guard.ts';
import { longStep, type Sliced, slice } from '../../shared/base/slices.ts';
import type { ClusterEvent } from '../../shared/replicated/causes/cluster-events.ts';
import { latestLevel } from '../../shared/replicated/feature-levels.ts';
import type {
  AlignRostersCommand,
  ApplyOutcome,
  Command,
  CommandResult,
  Instance,
  NotedMember,
  RegistryEvent,
  ResignCommand,
  Stamp,
  Tombstone,
} from '../../shared/replicated/machine.ts';
import { isRenewal } from '../../shared/replicated/sources/source-commands.ts';
import { Catalog, type ReadonlyCatalog } from './catalog/catalog.ts';
import { instanceOf } from './catalog/packed-registration.ts';
import { type Change, eventsOf } from './catalog/status-runs.ts';
import { CommandExecutor, type Position } from './command-executor.ts';
import { type DecodedCommand, decodeCommand } from './commands.ts';
import { isAttemptAfter, isProvisional } from './drains/attempts.ts';
import type { StoredAuditEntry } from './journal/audit-journal.ts';
import { toClusterEvents } from './journal/cluster-event-texts.ts';
import type { MassSilence } from './journal/cluster-journal.ts';
import type { ReadonlyKeptNames } from './kept-names.ts';
import { withoutFound } from './keys/key-encoding.ts';
import type { ReadonlyKeyStore } from './keys/key-store.ts';
import { LastChanges } from './last-changes.ts';
import { claimOfName, isClaimLine, namesOfClaim } from './legacy/stored-claims.ts';
import type { BareLeases, LockChange } from './locks/bare-leases.ts';
import type { ReadonlyClaimTable } from './locks/claim-table.ts';
import type { ReadonlySessionTable } from './locks/session-table.ts';
import { keptEntries, LogFingerprint } from './log-fingerprint.ts';
import { defaultRegistryLimits, type RegistryLimits, RequestMemory, Tombstones } from './memories.ts';
import type { ReadonlyNodeInvitations } from './node-invitation-table.ts';
import type { ProjectionFactory } from './projection.ts';
import { checkedMembers, isValidLine, type RegistryCapture, type Sections } from './snapshot.ts';
import type { ReadonlyCopies } from './sources/copies.ts';
import type { ReadonlySourceTable } from './sources/source-table.ts';
import type { ReadonlyTokenTable } from './token-table.ts';

const none: readonly never[] = [];

/** The outcome of `applying`, with the changes of its last slice. */
type LastSlice = Omit<ApplyOutcome, 'events'> & { readonly events: readonly Change[] };

/**
 * The replicated state machine. Applying a command uses no clock and no random numbers, so the same entries give the
 * same state, byte for byte, on every member.
 *
 * A state cannot be built without a `Projection`, because its snapshots would lack that section. `Reader` is the interface
 * through which the reports read the projection.
 */
export class RegistryState<Reader = unknown> {
  /** Only tests set this function, to check the invariants after each command and each restored snapshot. */
  static inspect: ((state: RegistryState, executor: CommandExecutor, after: 'entry' | 'snapshot') => void) | undefined;
  readonly #limits: RegistryLimits;
  /** The local instances. Only commands change them. The instances of other regions are in `copies`. */
  readonly catalog: ReadonlyCatalog;
  /** The current counters and clocks. This is a live object, whose values change as entries are applied. */
  readonly position: Position;
  readonly tokens: ReadonlyTokenTable;
  readonly nodeInvitations: ReadonlyNodeInvitations;
  readonly #catalog = new Catalog();
  readonly #tombstones: Tombstones;
  readonly #requests: RequestMemory;
  readonly #executor: CommandExecutor<Reader>;
  #appliedIndex = 0;
  #fingerprint = new LogFingerprint(0, 0);
  /** The digest and the memory of the rosters after each entry that has a fingerprint. */
  readonly #pastRosters = { digests: new Uint32Array(keptEntries), bytes: new Uint32Array(keptEntries) };

  /** @param supportedLevel the greatest feature level that this member can apply */
  constructor(
    createProjection: ProjectionFactory<Reader>,
    limits: Partial<RegistryLimits> = {},
    supportedLevel = latestLevel,
  ) {
    this.#limits = { ...defaultRegistryLimits, ...limits };
    this.#tombstones = new Tombstones(this.#limits);
    this.#requests = new RequestMemory(this.#limits);
    this.#executor = new CommandExecutor<Reader>(createProjection, this.#catalog, this.#tombstones, supportedLevel);
    this.catalog = this.#catalog;
    this.position = this.#executor;
    this.tokens = this.#executor.tokens;
    this.nodeInvitations = this.#executor.nodeInvitations;
  }

  /** Rebuilds a state from the contents of a snapshot, in slices. */
  static *restoring<Reader>(
    createProjection: ProjectionFactory<Reader>,
    capture: RegistryCapture,
    limits: Partial<RegistryLimits> = {},
    supportedLevel = latestLevel,
  ): Sliced<RegistryState<Reader>> {
    const state = new RegistryState<Reader>(createProjection, limits, supportedLevel);
    const { header, instances, ...sections } = capture;
    const { tombstones, requests, tokens, tokenChanges, clusterEvents, audit, keys, keyDeletions, ...others } =
      sections;
    const { leases, lockDelays, vacancies, sources, nodeInvitations, lostLocks, departures, ...remaining } = others;
    const { rosters: lines, keptNames, ...unrestored } = remaining;
    // A new section of the snapshot fails to compile here until this function restores it.
    unrestored satisfies Record<string, never>;
    state.#executor.entryIndex = header.appliedIndex;
    state.#executor.term = header.term;
    state.#executor.featureLevel = header.format;
    state.#executor.revision = header.revision;
    state.#executor.foundingRevision = header.foundingRevision;
    state.#executor.firstIndex = header.firstIndex;
    state.#executor.nextLeaseId = header.nextLeaseId;
    state.#executor.wallMs = header.wallMs;
    state.#executor.leaseMs = header.leaseMs;
    state.#executor.changes = header.changes ? new LastChanges(header.changes) : null;
    state.#fingerprint = new LogFingerprint(header.appliedIndex, header.fingerprint);
    state.#executor.sources.restore(sources);
    state.#executor.copies.restoreChanges(header.copyChanges);
    yield* state.#catalog.loading(instances, (instance) => {
      const { source, candidate } = instance.registration;
      if (source) state.#executor.sources.restoreInstance(instance);
      else state.#catalog.add(instance);
      if (candidate) state.#executor.elections.restoreInstance(instanceOf(instance));
    });
    state.#executor.elections.restoreVacancies(vacancies);
    yield* takingEach(tombstones, (tombstone) => state.#tombstones.add(tombstone));
    yield* takingEach(departures, (departure) => state.#tombstones.addDeparture(departure));
    yield* takingEach(requests, (request) => state.#requests.remember(request));
    state.#executor.tokens.restore(tokens, tokenChanges);
    state.#executor.nodeInvitations.restore(nodeInvitations);
    state.#executor.cluster.events.restore(clusterEvents.filter((line) => isValidLine(line, state.guard)));
    state.#executor.audit.restore(audit.filter((line) => isValidLine(line, state.guard)));
    yield* state.#executor.keys.restoring(keys, keyDeletions, lockDelays, header.sessionIndex);
    yield* state.#executor.locks.restoring(leases);
    yield* takingEach(lostLocks, (lost) => state.#executor.locks.sessions.lostLocks.add(lost));
    state.#executor.locks.sessions.lastIndex = header.sessionIndex ?? 0;
    state.#executor.cluster.members = state.guard.run('journal', () => checkedMembers(header));
    yield* state.#catalog.tidying();
    for (const [, catalog] of state.copies.all()) yield* catalog.tidying();
    const claimed = lines
      .filter(isClaimLine)
      .flatMap((line) => state.guard.run('roster', () => namesOfClaim(line, header)) ?? []);
    state.#executor.keptNames.restore([...claimed, ...keptNames]);
    const rosters = lines.filter((line) => !isClaimLine(line));
    const services = Array.from(state.#catalog.allServices(), ({ name }) => name);
    yield* state.#executor.projection.restoring(rosters, services, header.wallMs, state.position.has.emptyRosters);
    state.#end(header.appliedIndex);
    RegistryState.inspect?.(state, state.#executor, 'snapshot');
    return state;
  }

  /** Index of the last entry that this state includes completely. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Whether an entry is applied only in part. The state must not be captured for a snapshot during that time. */
  get isApplying(): boolean {
    return this.#executor.entryIndex !== this.#appliedIndex;
  }

  /**
   * Whether this state has passed through the revision. If not, the revision comes from another cluster, or this member
   * lags behind.
   */
  hasReached(revision: number): boolean {
    return revision >= this.#executor.foundingRevision && revision <= this.#executor.revision;
  }

  /** Returns whether the client got `leaseId` from a registration that this cluster has no data of. */
  isLeaseOfLostData(leaseId: number, instance: Instance): boolean {
    return this.#executor.isLeaseOfLostData(leaseId, instance);
  }

  /**
   * Returns a hash of all entries up to `index`. Members with different hashes have applied different logs. The result
   * is `null` if this state does not include the entry, or applied it too long ago.
   */
  fingerprintAt(index: number): number | null {
    return this.#fingerprint.at(index);
  }

  /**
   * Returns the revision of the last change of a service's local instances, or a later revision if the exact one is
   * unknown. Equal states return the same revision.
   * @param service if omitted, the changes of all services count, except those that affected only a status
   */
  lastChange(service?: string): number {
    const { changes, revision, foundingRevision } = this.#executor;
    const last =
      service === undefined
        ? changes?.registrations
        : changes?.ofService(service, this.catalog.service(service)?.revision);
    // The result is clamped to this cluster's revisions, because a restored backup contains those of another cluster.
    return Math.min(revision, Math.max(foundingRevision, last ?? revision));
  }

  /** Returns the events of the registry itself, oldest first. The list is the same object until the events change. */
  clusterEvents(): readonly ClusterEvent[] {
    return toClusterEvents(this.#executor.cluster.events.entries);
  }

  /** The latest mass silence, which may have ended. */
  get massSilence(): MassSilence | null {
    return this.#executor.cluster.massSilence;
  }

  get keptNames(): ReadonlyKeptNames {
    return this.#executor.keptNames;
  }

  get rosters(): Reader {
    return this.#executor.projection;
  }

  /** Has the errors of the rosters and the journals, which stop neither a command nor the loading of a snapshot. */
  get guard(): ReportGuard {
    return this.#executor.guard;
  }

  /** Returns a summary of the rosters directly after an entry, if this member has applied that entry recently. */
  rostersAt(index: number): { readonly digest: number; readonly bytes: number } | undefined {
    if (index > this.#appliedIndex || this.#fingerprint.at(index) === null) return undefined;
    const { digests, bytes } = this.#pastRosters;
    return { digest: digests[index % keptEntries] ?? 0, bytes: bytes[index % keptEntries] ?? 0 };
  }

  countRosterParts(): number {
    return this.#executor.projection.countParts();
  }

  /** Returns the command that gives all members this part of this member's rosters, or `null` if the part is too large. */
  alignmentOf(part: number, parts: number): AlignRostersCommand | null {
    const { projection, revision, wallMs } = this.#executor;
    const encoded = projection.encodePart(part, parts);
    return encoded && { type: 'align-rosters', ...encoded, revision, atMs: wallMs };
  }

  /**
   * Completes the rosters after a start from a snapshot that is too old to store them.
   * @param events the local events that have led to this state, with the oldest first
   */
  *recallingRosters(events: readonly RegistryEvent[]): Sliced<void> {
    if (this.position.has.storedRosters) return;
    yield* this.#executor.projection.recalling(events, this.position.wallMs);
    this.#end(this.#appliedIndex);
  }

  get keys(): ReadonlyKeyStore {
    return this.#executor.keys;
  }

  /** Manifest's own locks and their claims. */
  get claims(): ReadonlyClaimTable {
    return this.#executor.locks.claims;
  }

  get sessions(): ReadonlySessionTable {
    return this.#executor.locks.sessions;
  }

  /** Returns whether the command would now end a leadership or a handover. */
  wouldResign(command: ResignCommand): boolean {
    return this.#executor.elections.wouldResign(command);
  }

  get sources(): ReadonlySourceTable {
    return this.#executor.sources;
  }

  /** The instances that remote sources have copied from other regions. */
  get copies(): ReadonlyCopies {
    return this.#executor.copies;
  }

  /** The number of local instances and copies together. Quotas and snapshots count both. */
  get storedInstances(): number {
    return this.#catalog.size + this.copies.size;
  }

  /** The estimated heap of the local instances and the copies together. */
  get storedBytes(): number {
    return this.#catalog.memoryBytes + this.copies.memoryBytes;
  }

  /** The leases without an instance: those of claims and sessions, and the pause after a restore. */
  get bareLeases(): Pick<BareLeases, 'size' | 'get' | 'all'> {
    return this.#executor.locks.leases;
  }

  /** Whether no lock is granted and no leader is elected, because a backup was restored a moment ago. */
  get isGrantingPaused(): boolean {
    return this.#executor.locks.isPaused;
  }

  /**
   * Returns what the current entry has done to claims, sessions and their keys since the last call. Call it after each
   * step of `applying`, because the next entry drops what was not taken.
   */
  takeLockChanges(): readonly LockChange[] {
    const { leases } = this.#executor.locks;
    return leases.changes.length === 0 ? none : leases.changes.splice(0);
  }

  /** Works like `takeLockChanges` for the name events that have no revision during an upgrade. */
  takeUnrecordedNames(): readonly RegistryEvent[] {
    const { unrecorded } = this.#executor;
    return unrecorded.length === 0 ? none : unrecorded.splice(0);
  }

  /** The admin operations, oldest first. */
  get audit(): readonly StoredAuditEntry[] {
    return this.#executor.audit.entries;
  }

  /** The members as a leader last noted them for the events of the registry itself. */
  get notedMembers(): readonly NotedMember[] | undefined {
    return this.#executor.cluster.members;
  }

  tombstone(name: string, id: string): Tombstone | undefined {
    return this.#tombstones.find(name, id);
  }

  /** Returns the tombstones of a service that keep the drain of a restart, with the oldest first. */
  drainedTombstones(service: string): readonly Tombstone[] {
    return [...this.#tombstones.restarts.of(service)];
  }

  /** Whether a repetition of this request would get the result of its first attempt. */
  remembers(requestId: string): boolean {
    return this.#requests.find(requestId) !== undefined;
  }

  /** The estimated heap memory of the remembered request results, the tombstones, the departures in the rosters, and the handovers. */
  get rememberedBytes(): Readonly<Record<'requests' | 'tombstones' | 'rosters' | 'handovers', number>> {
    const [rosters, handovers] = [this.#executor.projection.departedBytes, this.#executor.elections.handoverBytes];
    return { requests: this.#requests.bytes, tombstones: this.#tombstones.bytes, rosters, handovers };
  }

  /**
   * Collects the contents of a snapshot, in slices. The result is the state at the first step, even if entries are
   * applied between the slices. It consists of references and not copies, because the objects are immutable.
   * @throws Error while an entry is being applied
   */
  *capturing(): Sliced<RegistryCapture> {
    if (this.isApplying) throw new Error(`Entry ${this.#executor.entryIndex} is applied only in part.`);
    const sessionIndex = this.#executor.locks.sessions.lastIndex;
    const copyChanges = this.#executor.copies.storedChanges();
    const { firstIndex, has } = this.#executor;
    const keptNames = this.keptNames.all();
    const header = {
      format: this.#executor.featureLevel,
      appliedIndex: this.#appliedIndex,
      term: this.#executor.term,
      revision: this.#executor.revision,
      foundingRevision: this.#executor.foundingRevision,
      nextLeaseId: this.#executor.nextLeaseId,
      wallMs: this.#executor.wallMs,
      leaseMs: this.#executor.leaseMs,
      fingerprint: this.#fingerprint.at(this.#appliedIndex) ?? 0,
      changes: this.#executor.changes?.stored(),
      members: this.notedMembers,
      ...(sessionIndex > 0 && { sessionIndex }),
      ...(this.copies.size > 0 && { copies: this.copies.size }),
      ...(copyChanges && { copyChanges }),
      ...(firstIndex !== undefined && { firstIndex, keyIndex: this.keys.index }),
    };
    // The sections must be read before the first pause, because later entries change them.
    const sections: Omit<Sections, 'rosters'> = {
      tombstones: this.#tombstones.all(),
      departures: this.#tombstones.departures(),
      requests: this.#requests.all(),
      tokens: this.tokens.all(),
      tokenChanges: this.tokens.changes,
      nodeInvitations: this.nodeInvitations.all(),
      clusterEvents: this.#executor.cluster.events.entries,
      audit: this.audit,
      keys: this.keys.select({ key: '', isPrefix: true }),
      keyDeletions: this.keys.deletions(),
      vacancies: this.#executor.elections.vacancies(),
      leases: [...this.bareLeases.all()],
      lostLocks: this.sessions.lostLocks.all(),
      lockDelays: this.keys.lockDelays(),
      sources: this.#executor.sources.stored(),
      keptNames: has.keptNames ? keptNames : [],
    };
    const instances = this.#executor.copies.frozenWith(this.#catalog);
    const claims = has.keptClaims && !has.keptNames ? keptNames.map((name) => claimOfName(name, header)) : [];
    const rosters = has.storedRosters ? [...(yield* this.#executor.projection.storing()), ...claims] : [];
    // The lists of a large state take milliseconds to copy, so other work runs before the caller encodes them.
    if (slice.isOver(instances.length)) yield;
    return { header, ...sections, rosters, instances };
  }

  /** Moves past an entry that carries no command. */
  skip(index: number): void {
    this.#begin(index, null);
    this.#end(index);
  }

  /**
   * Applies a committed command.
   * @throws Error if the entry is not the next one, or if its bytes are not a command
   */
  apply(index: number, committed: Uint8Array | DecodedCommand): ApplyOutcome {
    const events: Change[] = [];
    const applying = this.applying(index, committed);
    let step = applying.next();
    for (; !step.done; step = applying.next()) for (const event of step.value) events.push(event);
    const outcome = step.value;
    return { ...outcome, events: events.concat(outcome.events).flatMap(eventsOf) };
  }

  /**
   * Does the same as `apply` in slices, and yields the events of each slice. Between two slices, a reader sees a part
   * of the entry's changes, up to `position.revision`. `appliedIndex` and `term` advance only at the end, so a caller
   * that waits for the entry sees all of its changes.
   */
  *applying(index: number, committed: Uint8Array | DecodedCommand): Generator<readonly Change[], LastSlice> {
    const { requestId, stamp, command } =
      committed instanceof Uint8Array ? decodeCommand(committed, this.#catalog) : committed;
    this.#begin(index, stamp);
    const lastWriteMs = this.#executor.wallMs;
    // The wall clock may go backwards, so that displayed times recover after a leader with a wrong clock.
    this.#executor.wallMs = stamp.wallMs;
    this.#executor.leaseMs = Math.max(this.#executor.leaseMs, stamp.leaseMs);
    this.#forgetOld();
    const { projection, keptNames } = this.#executor;
    projection.pass(stamp.wallMs);
    this.#executor.events = [];
    if (projection.needsTidying || keptNames.isDue) yield* this.#tidying();

    const remembered = requestId === null ? undefined : this.#requests.find(requestId);
    if (remembered && !isAttemptAfter(command, remembered)) {
      this.#end(index);
      return { requestId, result: remembered, events: [] };
    }

    const executing = this.#executor.execute(command, lastWriteMs);
    let step = executing.next();
    for (; !step.done; step = executing.next()) {
      yield this.#executor.events;
      this.#executor.events = [];
    }
    const { elections } = this.#executor;
    if (elections.isUnsettled) for (const _ of elections.settling()) yield this.#executor.events.splice(0);
    if (keptNames.isUnsettled) for (const _ of keptNames.settling()) yield this.#executor.events.splice(0);
    const { sessions } = this.#executor.locks;
    if (!sessions.isSettled) {
      // The events go out before the next pause, because readers already see their revisions.
      yield this.#executor.events.splice(0);
      for (const _ of sessions.settling()) yield none;
    }
    const isDated = isProvisional(command, step.value) && this.#executor.has.drainAttempts;
    const result = isDated ? { ...step.value, decidedAtIndex: index } : step.value;
    this.#end(index);
    if (requestId !== null && (isDated || isFinal(command, result))) {
      const kept = result.type === 'keys' ? withoutFound(result) : result;
      this.#requests.remember({ requestId, atLeaseMs: this.#executor.leaseMs, result: kept });
    }
    RegistryState.inspect?.(this, this.#executor, 'entry');
    return { requestId, result, events: this.#executor.events };
  }

  /** Does the work that the time of an entry has made due, and yields all of its events. */
  *#tidying(): Generator<readonly Change[], void> {
    const { projection, keptNames, wallMs, events } = this.#executor;
    if (projection.needsTidying) for (const _ of projection.tidying(wallMs)) yield none;
    if (keptNames.isDue) for (const _ of keptNames.endingDue()) yield events.splice(0);
    if (events.length > 0) yield events.splice(0);
  }

  #forgetOld(): void {
    const { leaseMs, has, noteDroppedDrain } = this.#executor;
    this.#tombstones.forget(leaseMs, has, noteDroppedDrain);
    this.#requests.forget(leaseMs);
    this.#executor.forgetOldJournalEntries();
    this.#executor.keys.forgetDelays(leaseMs);
  }

  #begin(index: number, stamp: Stamp | null): void {
    if (index !== this.#executor.entryIndex + 1 || this.isApplying) {
      throw new Error(`Entry ${index} cannot be applied directly after entry ${this.#appliedIndex}.`);
    }
    this.#executor.entryIndex = index;
    this.takeLockChanges();
    this.takeUnrecordedNames();
    this.#fingerprint.add(index, stamp);
  }

  #end(index: number): void {
    this.#appliedIndex = index;
    this.#pastRosters.digests[index % keptEntries] = this.#executor.projection.digest;
    this.#pastRosters.bytes[index % keptEntries] = this.#executor.projection.departedBytes;
  }
}

/**
 * Returns whether every repetition of the request must get this result. A renewal is carried out again, which does no
 * harm. After the result `done`, a member continues under the same request id, as with an update that lost a race.
 */
function isFinal(command: Command, result: CommandResult): boolean {
  const isRenewing = command.type === 'heartbeats' || (command.type === 'change-source' && isRenewal(command));
  return !isRenewing && result.type !== 'done' && !isProvisional(command, result);
}

function* takingEach<T>(items: Iterable<T>, take: (item: T) => void): Sliced<void> {
  for (const item of items) {
    take(item);
    if (slice.isOver(longStep)) yield;
  }
}
