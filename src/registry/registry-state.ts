import { Catalog, type ServicesSelection, type StatusCounts } from './catalog.ts';
import { leaseMismatch, missingDependencies, notListed, registered } from './command-results.ts';
import { type DecodedCommand, decodeCommand } from './commands.ts';
import type { ServiceNode } from './dependencies.ts';
import type { EventHistory } from './event-history.ts';
import { type Deadline, deadline } from './leases.ts';
import { checkLevel, firstLevel, latestLevel } from './levels.ts';
import { handOut } from './listed-service.ts';
import { LogFingerprint } from './log-fingerprint.ts';
import { registrationToJson } from './logged-registration.ts';
import type {
  ApplyOutcome,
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
  SetMaintenanceCommand,
  Stamp,
  Tombstone,
} from './machine.ts';
import { inService, orDefault } from './maintenance.ts';
import { defaultRegistryLimits, type RegistryLimits, RequestMemory, Tombstones } from './memories.ts';
import { estimateIndexMemory } from './memory-estimate.ts';
import type { SearchHit } from './overview.ts';
import { makingOverview, type OverviewOfRevision } from './overview-maker.ts';
import type { Selection } from './page.ts';
import type { ChangeType, Registration, Status } from './records.ts';
import { type Renewal, renewed } from './renewal.ts';
import type { CatalogQuery, InstanceFilter, InstanceKey } from './service.ts';
import { inOneGo, Pace, type Sliced } from './slices.ts';
import { hashOf, type RegistryCapture } from './snapshot.ts';

/** Parts of a snapshot taken over in one go. */
const sliceParts = 500;

/** Index entries of a common instance. One with a thousand tags counts as many parts. */
const indexBytesPerPart = 3_000;

/** Instances that an entry changes in one slice. */
const sliceInstances = 200;

/**
 * Revisions and lease ids of a new cluster start at its founding time: 100 for each millisecond since 1970. No cluster makes
 * 100,000 changes a second on average, so none reaches the numbers of one that was founded later. That is how a position,
 * a tag or a lease of an earlier cluster is recognised. The remainder keeps the numbers far below 2^53 if the clock is wrong.
 * Clusters that are founded at time 0, as in many tests, count from 1.
 */
export function revisionAtFounding(wallMs: number): number {
  return (wallMs * 100) % 2 ** 52;
}

/** Between the clocks of members that give the same lease another age. */
const maxClockDifferenceMs = 1_000;

/**
 * The replicated state machine. Applying reads no clock and draws no lot: the same entries give the same state, byte
 * for byte, on every member.
 */
export class RegistryState {
  readonly #limits: RegistryLimits;
  readonly #supportedLevel: number;
  readonly #catalog = new Catalog();
  readonly #tombstones: Tombstones;
  readonly #requests: RequestMemory;
  #appliedIndex = 0;
  /** Of the entry that is being applied, or was applied last. */
  #entryIndex = 0;
  #term = 0;
  #featureLevel = firstLevel;
  #revision = 0;
  #foundingRevision = 0;
  #nextLeaseId = 1;
  #wallMs = 0;
  #leaseMs = 0;
  #fingerprint = new LogFingerprint(0, 0);
  /** Of the current slice of the entry that is being applied. */
  #events: RegistryEvent[] = [];

  /** @param supportedLevel the greatest feature level that this member can apply */
  constructor(limits: Partial<RegistryLimits> = {}, supportedLevel = latestLevel) {
    this.#limits = { ...defaultRegistryLimits, ...limits };
    this.#supportedLevel = supportedLevel;
    this.#tombstones = new Tombstones(this.#limits);
    this.#requests = new RequestMemory(this.#limits);
  }

  /** Rebuilds a state from what a snapshot held, in slices. */
  static *restoring(
    capture: RegistryCapture,
    limits: Partial<RegistryLimits> = {},
    supportedLevel = latestLevel,
  ): Sliced<RegistryState> {
    const state = new RegistryState(limits, supportedLevel);
    const { header } = capture;
    state.#appliedIndex = header.appliedIndex;
    state.#entryIndex = header.appliedIndex;
    state.#term = header.term;
    state.#featureLevel = header.format;
    state.#revision = header.revision;
    state.#foundingRevision = header.foundingRevision;
    state.#nextLeaseId = header.nextLeaseId;
    state.#wallMs = header.wallMs;
    state.#leaseMs = header.leaseMs;
    state.#fingerprint = new LogFingerprint(header.appliedIndex, header.fingerprint);
    yield* takingEach(capture.instances, (instance) => state.#catalog.add(instance), indexPartsOf);
    yield* takingEach(capture.tombstones, (tombstone) => state.#tombstones.add(tombstone));
    yield* takingEach(capture.requests, (request) => state.#requests.remember(request));
    yield* state.tidying();
    return state;
  }

  /** As `restoring`, in one go. */
  static restore(capture: RegistryCapture, limits: Partial<RegistryLimits> = {}): RegistryState {
    return inOneGo(RegistryState.restoring(capture, limits));
  }

  /** Index of the last entry that this state includes completely. */
  get appliedIndex(): number {
    return this.#appliedIndex;
  }

  /** Whether this state already includes a part of the next entry. Then nobody may capture it. */
  get isApplying(): boolean {
    return this.#entryIndex !== this.#appliedIndex;
  }

  /** Greatest term that was opened by an applied entry. */
  get term(): number {
    return this.#term;
  }

  /** What the log can contain (`levels.ts`). */
  get featureLevel(): number {
    return this.#featureLevel;
  }

  /** Grows with every change that a reader can see. */
  get revision(): number {
    return this.#revision;
  }

  /** Revision at which the cluster was founded. Those of earlier clusters are lower. */
  get foundingRevision(): number {
    return this.#foundingRevision;
  }

  /** Whether this cluster has had the revision. Otherwise it comes from another cluster, or this member lags behind. */
  hasReached(revision: number): boolean {
    return revision >= this.#foundingRevision && revision <= this.#revision;
  }

  /**
   * Whether an instance was registered again where this cluster has no data of it: after its backup, or in another cluster
   * that began after the first registration, such as one that ran while the disks of this one were not mounted. Its client has
   * to register once more. After `lease_mismatch`, clients of others may stop for good.
   *
   * The other cluster can have begun earlier and give smaller numbers. Then the listed lease counts while somebody renews it.
   */
  isLeaseOfLostData(leaseId: number, { leaseId: current, registeredAtMs, status }: Instance): boolean {
    if (leaseId <= current) return leaseId < this.#foundingRevision && status !== 'up';
    return leaseId < this.#foundingRevision || leaseId > revisionAtFounding(registeredAtMs + maxClockDifferenceMs);
  }

  /** Wall clock of the last command, milliseconds since the Unix epoch. For display only: it may go back. */
  get wallMs(): number {
    return this.#wallMs;
  }

  /** Greatest lease clock stamp, milliseconds of serving time. */
  get leaseMs(): number {
    return this.#leaseMs;
  }

  /**
   * Stands for all entries up to `index`: members that report different ones have different histories. `null` if this state
   * does not include the entry, or applied it too long ago.
   */
  fingerprintAt(index: number): number | null {
    return this.#fingerprint.at(index);
  }

  find(name: string, id: string): Instance | undefined {
    return this.#catalog.find(name, id);
  }

  findLease(leaseId: number): Instance | undefined {
    return this.#catalog.byLease(leaseId);
  }

  /** The lease that an instance has; `null` when it is not listed. Cheaper than `find`, and asked for each heartbeat. */
  leaseIdOf(name: string, id: string): number | null {
    return this.#catalog.entry(name, id)?.instance.leaseId ?? null;
  }

  /** What happens to an instance next if no heartbeat comes, as far as the state knows; `null` when it is not listed. */
  deadlineOf(leaseId: number): Deadline | null {
    const entry = this.#catalog.entryOfLease(leaseId);
    return entry ? deadline(entry.instance) : null;
  }

  /** Cheaper than `find`. */
  registrationOf(name: string, id: string): Registration | undefined {
    return this.#catalog.entry(name, id)?.instance.registration;
  }

  tombstone(name: string, id: string): Tombstone | undefined {
    return this.#tombstones.find(name, id);
  }

  /** Instances of one service, healthy ones first, then by id. */
  instancesOf(name: string): readonly Instance[] {
    return this.#catalog.instancesOf(name);
  }

  /** A page of all instances that match, by name and id, and how many match in all. */
  query(filter: InstanceFilter, limit: number, offset: number, after?: InstanceKey): Selection {
    return this.#catalog.select(filter, limit, offset, after);
  }

  /** To be done before `querying`, lest its first step is a long one. Changes nothing that anybody sees. */
  tidying(): Sliced<void> {
    return this.#catalog.tidying();
  }

  /** Whether every index knows what it should; a search that finds one that does not takes longer. */
  get isComplete(): boolean {
    return this.#catalog.isComplete;
  }

  /** Makes it so, in slices. Changes nothing that anybody sees. */
  completing(): Sliced<void> {
    return this.#catalog.completing();
  }

  /** As `instancesOf`, in slices: finds what is listed at its first step. */
  queryingOf(name: string, filter: InstanceFilter): Sliced<readonly Instance[]> {
    return this.#catalog.selectingOf(name, filter);
  }

  /** As `query`, in slices: finds what is listed at its first step. */
  querying(filter: InstanceFilter, limit: number, offset: number, after?: InstanceKey): Sliced<Selection> {
    return this.#catalog.selecting(filter, limit, offset, after);
  }

  /** What each service is as a whole, by name. */
  services(): readonly ServiceNode[] {
    return this.#catalog.nodes();
  }

  /** A page of services with their counts, in slices. @param after name of the last service of the previous page */
  summaries(query: CatalogQuery, limit: number, after = ''): Sliced<ServicesSelection> {
    return this.#catalog.summaries(query, limit, after);
  }

  /**
   * What is registered and what needs attention, in slices. To be done after `tidying`.
   * @param history all events that were applied to this state, as far as they are kept
   */
  describing(history: EventHistory): Sliced<OverviewOfRevision> {
    return makingOverview(this.#catalog, this, history);
  }

  /** What contains a text, best hits first, in slices. */
  searching(text: string, limit: number): Sliced<readonly SearchHit[]> {
    return this.#catalog.searching(text, limit);
  }

  /** Estimated heap that the instances take. The same for equal states, on every member. */
  get memoryBytes(): number {
    return this.#catalog.memoryBytes;
  }

  /** Estimated heap of what is remembered for a while. */
  get rememberedBytes(): { readonly requests: number; readonly tombstones: number } {
    return { requests: this.#requests.bytes, tombstones: this.#tombstones.bytes };
  }

  /** Number of instances of a service. */
  sizeOf(name: string): number {
    return this.#catalog.service(name)?.size ?? 0;
  }

  get serviceCount(): number {
    return this.#catalog.services;
  }

  counts(): StatusCounts {
    return this.#catalog.counts();
  }

  /** Every listed instance, by ascending lease id. May be read on after a change: new instances come last. */
  instances(): Iterable<Instance> {
    return this.#catalog.all();
  }

  /**
   * References to all that a snapshot holds, in slices: the state as of the first step, whatever is applied afterwards.
   * What was handed out never changes, so nothing else is copied.
   * @throws Error while an entry is being applied
   */
  *capturing(): Sliced<RegistryCapture> {
    if (this.isApplying) throw new Error(`Entry ${this.#entryIndex} is applied only in part.`);
    const header = {
      format: this.#featureLevel,
      appliedIndex: this.#appliedIndex,
      term: this.#term,
      revision: this.#revision,
      foundingRevision: this.#foundingRevision,
      nextLeaseId: this.#nextLeaseId,
      wallMs: this.#wallMs,
      leaseMs: this.#leaseMs,
      fingerprint: this.#fingerprint.at(this.#appliedIndex) ?? 0,
    };
    const tombstones = this.#tombstones.all();
    const requests = this.#requests.all();
    return { header, instances: yield* this.#catalog.reading(), tombstones, requests };
  }

  /** As `capturing`, in one go. */
  capture(): RegistryCapture {
    return inOneGo(this.capturing());
  }

  /** SHA-256, hexadecimal, of the state's encoding: equal on all members at equal indexes. */
  hash(): string {
    return hashOf(this.capture());
  }

  /** Moves past an entry that carries no command. */
  skip(index: number): void {
    this.#begin(index, null);
    this.#appliedIndex = index;
  }

  /**
   * Applies a committed command.
   * @throws Error when the entry is not the next one, or its bytes are no command
   */
  apply(index: number, committed: Uint8Array | DecodedCommand): ApplyOutcome {
    const events: RegistryEvent[] = [];
    const applying = this.applying(index, committed);
    let step = applying.next();
    for (; !step.done; step = applying.next()) for (const event of step.value) events.push(event);
    const outcome = step.value;
    return events.length > 0 ? { ...outcome, events: events.concat(outcome.events) } : outcome;
  }

  /**
   * As `apply`, in slices, each with its events. Between two slices a reader sees the state at `revision`: part of what
   * the entry changes. `appliedIndex` and `term` follow at the end, so who waits for the entry waits for all of it.
   */
  *applying(index: number, committed: Uint8Array | DecodedCommand): Generator<readonly RegistryEvent[], ApplyOutcome> {
    const { requestId, stamp, command } = committed instanceof Uint8Array ? decodeCommand(committed) : committed;
    this.#begin(index, stamp);
    // May go back, so that displayed times recover from a leader with a wrong clock.
    this.#wallMs = stamp.wallMs;
    this.#leaseMs = Math.max(this.#leaseMs, stamp.leaseMs);
    this.#tombstones.forget(this.#leaseMs);
    this.#requests.forget(this.#leaseMs);

    const remembered = requestId === null ? undefined : this.#requests.find(requestId);
    if (remembered) {
      this.#appliedIndex = index;
      return { requestId, result: remembered, events: [] };
    }

    this.#events = [];
    const executing = this.#execute(command);
    let step = executing.next();
    for (; !step.done; step = executing.next()) {
      yield this.#events;
      this.#events = [];
    }
    const result = step.value;
    this.#appliedIndex = index;
    // Renewing a lease twice is the same as renewing it once, so the many heartbeats need no memory. An update that another one
    // preceded is tried again under the same id.
    if (requestId !== null && command.type !== 'heartbeats' && result.type !== 'done') {
      this.#requests.remember({ requestId, atLeaseMs: this.#leaseMs, result });
    }
    return { requestId, result, events: this.#events };
  }

  #begin(index: number, stamp: Stamp | null): void {
    if (index !== this.#entryIndex + 1 || this.isApplying) {
      throw new Error(`Entry ${index} was to be applied after entry ${this.#appliedIndex}.`);
    }
    this.#entryIndex = index;
    this.#fingerprint.add(index, stamp);
  }

  *#execute(command: Command): Sliced<CommandResult> {
    switch (command.type) {
      case 'register':
        return this.#register(command);
      case 'heartbeats':
        return yield* this.#heartbeats(command);
      case 'deregister':
        return this.#deregister(command);
      case 'set-maintenance':
        return this.#setMaintenance(command);
      case 'expire':
        return yield* this.#expire(command);
      case 'open-term':
        return yield* this.#openTerm(command);
      case 'advance-clock':
        return { type: 'done' };
      case 'raise-level':
        return this.#raiseLevel(command.featureLevel);
    }
  }

  #register({ registration, validateDependencies, updatesRevision, leaseId }: RegisterCommand): CommandResult {
    const { name, id, metadata } = registration;
    const before = this.#catalog.find(name, id);
    if (updatesRevision !== undefined && before?.revision !== updatesRevision) return { type: 'done' };
    if (before && leaseId !== undefined && leaseId < before.leaseId) return leaseMismatch(before);
    if (validateDependencies) {
      const missing = (metadata.dependencies ?? []).filter(
        (dependency) => dependency !== name && !this.#catalog.has(dependency),
      );
      if (missing.length > 0) return missingDependencies(missing);
    }
    if (before && updatesRevision !== undefined) return this.#update(before, registration);
    if (before) this.#catalog.remove(before);
    if (leaseId !== undefined) this.#continueAfter(leaseId);
    const instance: Instance = {
      registration,
      leaseId: this.#nextLeaseId++,
      status: 'up',
      // An instance cannot have registered in the future: a wrong clock said so.
      registeredAtMs: Math.min(before?.registeredAtMs ?? this.#wallMs, this.#wallMs),
      lastHeartbeatMs: this.#wallMs,
      leaseRenewedAtMs: this.#leaseMs,
      lastHeartbeatIndex: this.#entryIndex,
      revision: ++this.#revision,
      // An instance that restarts under the same id is still the one that an operator drains.
      maintenance: before?.maintenance,
    };
    this.#catalog.add(instance);
    this.#tombstones.clear(name, id);
    this.#announce(before ? 'updated' : 'registered', instance, before ?? null);
    return registered(instance, before === undefined);
  }

  /**
   * The lease can come from a later cluster, if this one continues from older data. The new one has to be greater, or an old
   * process with a lease of that cluster could take the instance back. No cluster gives leases that are ahead of the time.
   */
  #continueAfter(leaseId: number): void {
    if (leaseId <= revisionAtFounding(this.#wallMs + maxClockDifferenceMs)) {
      this.#nextLeaseId = Math.max(this.#nextLeaseId, leaseId + 1);
    }
  }

  #update(previous: Instance, registration: Registration): CommandResult {
    // Watches and long polls have nothing to receive.
    if (registrationToJson(registration) === registrationToJson(previous.registration))
      return registered(previous, false);
    const instance = { ...previous, registration, revision: ++this.#revision };
    this.#catalog.replace(previous, instance);
    this.#announce('updated', instance, previous);
    return registered(instance, false);
  }

  *#heartbeats({ leaseIds }: HeartbeatsCommand): Sliced<CommandResult> {
    const renewal = this.#renewal(this.#wallMs);
    let lease: RenewedLease | null = null;
    const renew = (leaseId: number) => {
      const entry = this.#catalog.entryOfLease(leaseId);
      if (!entry) return null;
      const { status, registration } = entry.instance;
      if (status === 'up') this.#catalog.renew(entry, renewal);
      else this.#renewAs('up', handOut(entry), renewal);
      const { ttl } = registration;
      // Most have the same times, as one object: so one answer does for many.
      if (lease?.ttl !== ttl) lease = { status: 'up', lastHeartbeatMs: this.#wallMs, ttl };
      return lease;
    };
    const leases: (RenewedLease | null)[] = [];
    for (const leaseId of leaseIds) {
      if (leases.length > 0 && leases.length % sliceInstances === 0) yield;
      leases.push(renew(leaseId));
    }
    return { type: 'heartbeats', leases };
  }

  #deregister({ name, id, leaseId }: DeregisterCommand): CommandResult {
    const instance = this.#catalog.find(name, id);
    if (!instance) return notListed(name, id);
    const isNewer = leaseId !== null && leaseId > instance.leaseId && this.isLeaseOfLostData(leaseId, instance);
    if (leaseId !== null && leaseId !== instance.leaseId && !isNewer) return leaseMismatch(instance);
    this.#remove(instance, 'deregistered');
    return { type: 'deregistered', deregisteredAtMs: this.#wallMs };
  }

  #setMaintenance({ name, id, draining, weight }: SetMaintenanceCommand): CommandResult {
    const previous = this.#catalog.find(name, id);
    if (!previous) return notListed(name, id);
    const before = previous.maintenance ?? inService;
    const maintenance = { draining: draining ?? before.draining, weight: weight ?? before.weight };
    const isSame = maintenance.draining === before.draining && maintenance.weight === before.weight;
    if (isSame) return { type: 'maintenance', revision: previous.revision, ...maintenance };
    const instance = { ...previous, revision: ++this.#revision, maintenance: orDefault(maintenance) };
    this.#catalog.replace(previous, instance);
    this.#announce('updated', instance, previous);
    return { type: 'maintenance', revision: instance.revision, ...maintenance };
  }

  *#expire({ term, items }: ExpireCommand): Sliced<CommandResult> {
    // Decided by a leader that has lost its term since: what it knew may be old (lease expiry after pause).
    if (term !== this.#term) return { type: 'done' };
    const pace = new Pace(sliceInstances);
    for (const item of items) {
      const instance = this.#catalog.entryOfLease(item.leaseId)?.instance;
      this.#expireOne(item);
      if (pace.isOver(instance ? indexPartsOf(instance) : 1)) yield;
    }
    return { type: 'done' };
  }

  #expireOne({ leaseId, heartbeatIndex, to }: ExpiryItem): void {
    const instance = this.#catalog.byLease(leaseId);
    // A heartbeat that was applied after the decision overtook it.
    if (instance?.lastHeartbeatIndex !== heartbeatIndex) return;
    if (to === 'removed') this.#remove(instance, 'expired');
    else if (instance.status === 'up') {
      this.#announceStatus(instance, { ...instance, status: 'unhealthy', revision: ++this.#revision });
    }
  }

  #raiseLevel(featureLevel: number): CommandResult {
    checkLevel(featureLevel, this.#supportedLevel);
    this.#featureLevel = Math.max(this.#featureLevel, featureLevel);
    return { type: 'done' };
  }

  *#openTerm({ term, coldStart, featureLevel = 0 }: OpenTermCommand): Sliced<CommandResult> {
    this.#raiseLevel(featureLevel);
    // Every log begins with this command.
    if (this.#entryIndex === 1) {
      this.#foundingRevision = revisionAtFounding(this.#wallMs);
      this.#revision = this.#foundingRevision;
      this.#nextLeaseId = this.#revision + 1;
    }
    if (coldStart) {
      // Another cluster may have run meanwhile. Leases from now on are newer than all of that one.
      this.#nextLeaseId = Math.max(this.#nextLeaseId, revisionAtFounding(this.#wallMs) + 1);
      const pace = new Pace(sliceInstances);
      for (const before of this.#catalog.all()) {
        const renewal = this.#renewal(before.lastHeartbeatMs);
        if (before.status === 'unknown') this.#catalog.replace(before, renewed(before, renewal));
        else this.#renewAs('unknown', before, renewal);
        if (pace.isOver()) yield;
      }
    }
    this.#term = Math.max(this.#term, term);
    return { type: 'done' };
  }

  /** A lease begins anew. */
  #renewal(lastHeartbeatMs: number): Renewal {
    return { lastHeartbeatMs, leaseRenewedAtMs: this.#leaseMs, lastHeartbeatIndex: this.#entryIndex };
  }

  /** A change of status is a change that readers see, and has a revision of its own. */
  #renewAs(status: Status, before: Instance, renewal: Renewal): void {
    this.#announceStatus(before, renewed(before, renewal, status, ++this.#revision));
  }

  #announceStatus(previous: Instance, instance: Instance): void {
    this.#catalog.replace(previous, instance);
    this.#announce('status', instance, previous);
  }

  #remove(instance: Instance, cause: Tombstone['cause']): void {
    const { name, id } = instance.registration;
    this.#catalog.remove(instance);
    this.#tombstones.add({
      name,
      id,
      leaseId: instance.leaseId,
      cause,
      atWallMs: this.#wallMs,
      atLeaseMs: this.#leaseMs,
    });
    this.#revision++;
    this.#announce(cause, instance, instance);
  }

  /** The change that made the current revision. */
  #announce(type: ChangeType, instance: Instance, previous: Instance | null): void {
    this.#events.push({ type, revision: this.#revision, atMs: this.#wallMs, instance, previous });
    this.#catalog.service(instance.registration.name)?.changed(this.#wallMs);
  }
}

/** Time to add an instance to the indexes or to remove it, relative to a common one. */
function indexPartsOf({ registration }: Instance): number {
  return Math.ceil(estimateIndexMemory(registration) / indexBytesPerPart);
}

function* takingEach<T>(items: readonly T[], take: (item: T) => void, partsOf = (_item: T) => 1): Sliced<void> {
  const pace = new Pace(sliceParts);
  for (const item of items) {
    take(item);
    if (pace.isOver(partsOf(item))) yield;
  }
}
