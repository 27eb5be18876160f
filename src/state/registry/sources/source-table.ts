/**
 * A source has one lease for all its instances. Unless the source is remote, its instances are in the catalog like all
 * others, so reads, watches, DNS and the history treat them alike. They have no deadlines of their own. The leader
 * checks each source four times a second, and one item of an `expire` command makes all its `up` instances `unknown`,
 * or removes the source. Both delays run on the lease clock from the last change that reported the source as in sync. A
 * holder that opens a stale source gets `unknown_after` for its first sync.
 *
 * The state machine decides who may write. Each opening gives the holder a new lease id, and a change with any other
 * lease id has no effect. So a holder that was paused cannot undo the work of its successor. The state machine also
 * refuses a registration, a deregistration or a heartbeat for an instance of a source, and a put for an instance of
 * another owner.
 *
 * The registry never replaces a whole source. A change names its puts and its removals, and is applied in slices, with
 * the puts first. The holder compares the listed instances with its origin and sends the differences, so an interrupted
 * sync removes nothing. A put that changes nothing takes no revision. Each instance stores the drain and the weight
 * that its source last reported, so that an operator's values stay until the source reports new ones.
 *
 * Whenever the instances become `unknown`, the holder's lease ends. This happens after `unknown_after`, after a restart
 * of the whole cluster and after a restore. The holder then opens the source again and compares all instances, which
 * makes them `up` again.
 *
 * Each change carries the quotas of the cluster, and the state machine checks each put against them.
 */

import type { Sliced } from '../../../shared/base/slices.ts';
import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { writeReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isTakenAsUp } from '../../../shared/replicated/conditions.ts';
import type { InstanceHeader } from '../../../shared/replicated/instance-header.ts';
import type { Command, CommandRefusal, ExpiryItem, Instance } from '../../../shared/replicated/machine.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type {
  ChangeSourceCommand,
  DeleteSourceCommand,
  OpenSourceCommand,
  RefusedItem,
  SourceCommand,
  SourceResult,
} from '../../../shared/replicated/sources/source-commands.ts';
import { maxSources, type SourceRecord } from '../../../shared/replicated/sources/sources.ts';
import { yieldsToCommand } from '../yielding-previews.ts';
import { instancesPerPause, isLeftByRestart, type SourceHost, SourceInstances } from './source-instances.ts';
import { activeHolder, dueExpiry, recordOfSource, type StoredSource, withProgress } from './stored-source.ts';

/**
 * One log entry changes at most this many copies when it changes a whole remote source. Entries are applied in order,
 * so local heartbeats would otherwise wait until all copies of a large region have changed.
 */
export const maxCopiesPerEntry = 1_000;

/** The command has changed only a part of the copies, and its sender must repeat it. */
const unfinished: SourceResult = { type: 'done' };

interface SourceState {
  source: StoredSource;
  readonly instances: SourceInstances;
}

/**
 * The sources and their leases. The instances of a source have no deadlines of their own: one item of an `expire`
 * command changes all of them, or the next part of a large remote source. Each loop yields after every instance, because one instance can take milliseconds.
 */
export class SourceTable {
  readonly #host: SourceHost;
  readonly #states = new Map<string, SourceState>();

  constructor(host: Omit<SourceHost, 'displaceCopy'>) {
    this.#host = { ...host, displaceCopy: (name, id) => this.displaceCopy(name, id) };
  }

  get size(): number {
    return this.#states.size;
  }

  /** Returns the sources with the oldest first. Later entries do not change the list. */
  stored(): StoredSource[] {
    return Array.from(this.#states.values(), ({ source }) => source);
  }

  /** Returns the records of all sources, sorted by name. */
  records(): SourceRecord[] {
    return Array.from(this.#states.values(), (state) => this.#recordOf(state)).sort((a, b) =>
      a.name < b.name ? -1 : 1,
    );
  }

  record(name: string): SourceRecord | undefined {
    const state = this.#states.get(name);
    return state && this.#recordOf(state);
  }

  /** Whether a change with this lease id would be accepted. */
  isHeldWith(name: string, leaseId: number): boolean {
    return this.#states.get(name)?.source.holder?.leaseId === leaseId;
  }

  /** Returns the items for an `expire` command at this time on the lease clock. */
  dueAt(leaseMs: number): ExpiryItem[] {
    return [...this.#states.values()].flatMap((state) => {
      const { source } = state;
      const to = dueExpiry(source, leaseMs) ?? (this.#isPartlyDistrusted(state) ? 'unhealthy' : null);
      return to ? { leaseId: source.expiryId, heartbeatIndex: source.deadlinesIndex, to } : [];
    });
  }

  /** Refuses a command with which another writer would replace or remove the instance of a source, or create one. */
  refusalOf(command: Command): CommandRefusal | null {
    if (command.type === 'set-maintenance') return this.#refusalForCopy(command);
    if (command.type !== 'register' && command.type !== 'deregister') return null;
    const { name, id } = command.type === 'register' ? command.registration : command;
    const listed = this.#states.size === 0 ? undefined : this.#host.catalog.registrationOf(name, id);
    const owner = yieldsToCommand(listed, command, this.#host.counters.has) ? undefined : listed?.source;
    const source = owner ?? (command.type === 'register' ? command.registration.source : undefined);
    if (source !== undefined) return { type: 'refused', code: 'owned_by_source', details: { source } };
    return command.type === 'deregister' ? this.#refusalForCopy(command) : null;
  }

  /** A command with another lease id is not meant for the copy, but for a local instance that had the same id. */
  #refusalForCopy({ name, id, leaseId }: InstanceKey & { readonly leaseId?: number | null }): CommandRefusal | null {
    const copy = this.#host.copies.find(name, id);
    const datacenter = copy?.registration.datacenter;
    if (!copy || datacenter === undefined || (leaseId ?? copy.leaseId) !== copy.leaseId) return null;
    return { type: 'refused', code: 'owned_by_source', details: { source: datacenter, datacenter } };
  }

  /** Removes the copy with this name and id, if there is one, because a local instance takes its place. */
  displaceCopy(name: string, id: string): void {
    const copy = this.#host.copies.find(name, id);
    if (copy) this.displace(copy, 'a local instance was registered with the same id');
  }

  /**
   * Removes an instance of a source, because another instance takes its id. The lease of the holder ends, so that the holder
   * compares all instances again and finds out that this one is missing.
   */
  displace(instance: Instance, reason: string): void {
    const state = this.#states.get(instance.registration.source ?? '');
    if (!state) return;
    state.source = { ...state.source, holder: null };
    state.instances.drop(instance, 'deregistered', undefined, reason);
  }

  *execute(command: SourceCommand): Sliced<SourceResult> {
    if (command.type === 'open-source')
      return (yield* this.#findingOutside(command)) ?? (yield* this.#opening(command));
    return yield* command.type === 'change-source' ? this.#changing(command) : this.#deleting(command);
  }

  /** Applies the items of an `expire` command that name a source whose deadlines have not moved since. */
  *expiring(items: readonly ExpiryItem[]): Sliced<void> {
    for (const state of this.#states.values()) {
      const { name, expiryId, deadlinesIndex } = state.source;
      const item = items.find(({ leaseId }) => leaseId === expiryId);
      if (item?.heartbeatIndex !== deadlinesIndex) continue;
      const reason = writeReason({ kind: 'source-not-renewed', source: name });
      yield* item.to === 'removed'
        ? this.#removing(state, 'expired', undefined, reason)
        : this.#distrusting(state, reason);
    }
  }

  /**
   * Makes all sources stale after a cold start or a restore, because their origins may have changed meanwhile.
   * @param presumes whether the instances keep their traffic until their source is in sync again, or until its
   *   `unknown_after` has passed. A source whose `unknown_after` had passed before gets no further time.
   */
  *restarting(reason: string | undefined, presumes: boolean): Sliced<void> {
    const { entryIndex: deadlinesIndex, leaseMs: trustedAtMs } = this.#host.counters;
    for (const state of this.#states.values()) {
      if (presumes && state.source.trustedAtMs !== null) {
        state.source = { ...state.source, deadlinesIndex, holder: null, trustedAtMs, isStale: true };
        const isUp = ({ status }: InstanceHeader): boolean => status === 'up';
        const presume = (instance: InstanceHeader): void => state.instances.makeUnknown(instance, reason, true);
        yield* sweeping(state, yield* state.instances.ordering(), isUp, presume, Number.POSITIVE_INFINITY);
      } else yield* this.#distrusting(state, reason, Number.POSITIVE_INFINITY);
    }
  }

  /** Fills an empty table from a snapshot. `restoreInstance` must follow for each instance of a source. */
  restore(sources: readonly StoredSource[]): void {
    for (const source of sources) {
      if (this.#states.has(source.name)) throw new Error('The snapshot is damaged: a source is a duplicate.');
      this.#states.set(source.name, { source, instances: this.#noInstances(source) });
    }
  }

  /** Lists the instance of a source in the catalog in which it belongs. */
  restoreInstance(instance: InstanceHeader): void {
    const { name, id, source = '', datacenter, distance } = instance.registration;
    const state = this.#states.get(source);
    if (!state) throw new Error(`The snapshot is damaged: the source of '${name}/${id}' is missing.`);
    const isRemote = state.source.distance !== undefined;
    if (isRemote !== (distance !== undefined) || datacenter !== (isRemote ? source : undefined))
      throw new Error(`The snapshot is damaged: '${name}/${id}' has another region than its source.`);
    state.instances.include(instance);
  }

  #noInstances({ name, distance }: StoredSource): SourceInstances {
    const { catalog, copies } = this.#host;
    copies.delete(name);
    return new SourceInstances(name, this.#host, distance === undefined ? catalog : copies.create(name));
  }

  *#opening(command: OpenSourceCommand): Sliced<SourceResult> {
    const { name, distance } = command;
    const before = this.#states.get(name);
    if (!before && this.#states.size >= maxSources) return { type: 'source-refused', cause: 'too-many' };
    const obstacle = before && (yield* this.#preparingTakeover(before, command));
    if (obstacle) return obstacle;
    const { state, leaseId } = this.#storeOpened(command, before);
    if (distance !== undefined) {
      const needsMove = ({ registration }: InstanceHeader): boolean => registration.distance !== distance;
      if (!(yield* sweeping(state, state.instances.all(), needsMove, (copy) => state.instances.move(copy, distance))))
        return unfinished;
    }
    return { type: 'source-opened', leaseId, source: this.#recordOf(state) };
  }

  /** @returns the result of the command if its sender cannot take over the existing source now, and otherwise `null` */
  *#preparingTakeover(state: SourceState, command: OpenSourceCommand): Sliced<SourceResult | null> {
    const isOther = hasOtherOrigin(state.source, command);
    if ((isOther || changesRemote(state.source, command)) && state.instances.size > 0)
      return {
        type: 'source-refused',
        cause: isOther ? 'other-origin' : 'other-remote',
        source: this.#recordOf(state),
      };
    const rival = activeHolder(state.source, this.#host.counters.leaseMs);
    if (rival && rival.id !== command.holderId) return { type: 'source-opened', source: this.#recordOf(state) };
    if (!this.#isPartlyDistrusted(state)) return null;
    // An opening restarts `unknown_after`, so the copies that are overdue must become `unknown` first.
    const reason = writeReason({ kind: 'source-not-renewed', source: command.name });
    return (yield* this.#distrusting(state, reason)) ? null : unfinished;
  }

  /** Stores the source with its new holder, and returns the lease id of that holder. */
  #storeOpened(
    command: OpenSourceCommand,
    before: SourceState | undefined,
  ): { readonly state: SourceState; readonly leaseId: number } {
    const { name, kind, origin, holder, holderId, times, distance } = command;
    const { counters } = this.#host;
    const { leaseMs, entryIndex } = counters;
    const expiryId = before?.source.expiryId ?? counters.nextLeaseId++;
    const leaseId = counters.nextLeaseId++;
    const source: StoredSource = {
      name,
      kind,
      origin,
      times,
      expiryId,
      deadlinesIndex: entryIndex,
      holder: { name: holder, id: holderId, leaseId, renewedAtMs: leaseMs },
      syncedAtMs: before?.source.syncedAtMs ?? leaseMs,
      syncedWallMs: before?.source.syncedWallMs ?? null,
      trustedAtMs: before?.source.trustedAtMs ?? leaseMs,
      isStale: before?.source.isStale ?? false,
      ...(distance !== undefined && { distance }),
    };
    const state = {
      // The position of one origin means nothing in another.
      source: before && !hasOtherOrigin(before.source, command) ? withProgress(source, before.source) : source,
      instances: before && !changesRemote(before.source, command) ? before.instances : this.#noInstances(source),
    };
    this.#states.set(name, state);
    return { state, leaseId };
  }

  *#changing(command: ChangeSourceCommand): Sliced<SourceResult> {
    const state = this.#states.get(command.name);
    const holder = state?.source.holder;
    if (!state || holder?.leaseId !== command.leaseId) return { type: 'source-refused', cause: 'lease-ended' };
    const refused: RefusedItem[] = [];
    const revisionBefore = this.#host.counters.revision;
    // The puts come first, so that a service whose instances are replaced is never empty.
    for (const put of command.puts) {
      const item = state.instances.put(put, command, state.source.distance);
      if (item) refused.push(item);
      yield;
    }
    const refusedPuts = refused.length;
    for (const key of command.removals) {
      const item = state.instances.remove(key, command);
      if (item) refused.push(item);
      yield;
    }
    for (const key of command.doubts ?? []) {
      const item = state.instances.doubt(key, command);
      if (item) refused.push(item);
      yield;
    }
    if (command.inSync && state.instances.hasLeftByRestart) yield* this.#endingPresumptions(state);
    const { leaseMs, wallMs, entryIndex, revision } = this.#host.counters;
    // A holder that may not remove an instance would keep it `up` for ever, so it loses the source, which then ages.
    if (refused.length > refusedPuts) {
      state.source = { ...state.source, holder: null };
      return { type: 'source-changed', revision, refused };
    }
    const synced = { deadlinesIndex: entryIndex, syncedAtMs: leaseMs, syncedWallMs: wallMs, trustedAtMs: leaseMs };
    // A first copy of a region can take longer than `unknown_after`, and must not start again while it makes progress.
    const { distance, isStale, syncedWallMs } = state.source;
    const isCatchingUp = distance !== undefined && (isStale || syncedWallMs === null) && revision > revisionBefore;
    const { position = state.source.position } = command;
    const { omitted } = command.inSync ? command : state.source;
    state.source = {
      ...withProgress(state.source, { position, omitted }),
      holder: command.close ? null : { ...holder, renewedAtMs: leaseMs },
      ...(isCatchingUp && { deadlinesIndex: entryIndex, trustedAtMs: leaseMs }),
      ...(command.inSync && { ...synced, isStale: false }),
    };
    return { type: 'source-changed', revision, refused };
  }

  /** A holder that is in sync has put every instance that its origin confirms. Each further change ends the next part. */
  *#endingPresumptions(state: SourceState): Sliced<void> {
    const reason = writeReason({ kind: 'source-silent-since-restart', source: state.source.name });
    const doubt = (instance: InstanceHeader): void => state.instances.makeUnknown(instance, reason);
    yield* sweeping(state, yield* state.instances.ordering(), isLeftByRestart, doubt);
  }

  *#deleting(command: DeleteSourceCommand): Sliced<SourceResult> {
    const { name, actor } = command;
    const state = this.#states.get(name);
    if (!state) return { type: 'source-refused', cause: 'missing' };
    if (activeHolder(state.source, this.#host.counters.leaseMs))
      return { type: 'source-refused', cause: 'held', source: this.#recordOf(state) };
    const outside = yield* this.#findingOutside(command);
    if (outside) return outside;
    const removed = state.source.sizeAtDeletion ?? state.instances.size;
    state.source = { ...state.source, sizeAtDeletion: removed };
    const reason = writeReason({ kind: 'source-deleted', source: name });
    const isGone = yield* this.#removing(state, 'deregistered', actor, reason);
    return isGone ? { type: 'source-deleted', removed } : unfinished;
  }

  /** A holder sets the times after which all instances expire, so opening a source needs the same rights as deleting it. */
  *#findingOutside({ name, environments }: OpenSourceCommand | DeleteSourceCommand): Sliced<SourceResult | null> {
    if (!environments) return null;
    let count = 0;
    for (const { registration } of this.#states.get(name)?.instances.all() ?? []) {
      const crossing = crossingOf(environments, registration);
      const instance = { name: registration.name, id: registration.id };
      if (crossing) return { type: 'source-refused', cause: 'outside', instance, crossing };
      if (++count % instancesPerPause === 0) yield;
    }
    return null;
  }

  /**
   * Ends the holder's lease, so that it must compare all instances again, and makes the instances `unknown`.
   * @returns whether it has reached all instances
   */
  *#distrusting(state: SourceState, reason: string | undefined, limit?: number): Sliced<boolean> {
    const deadlinesIndex = this.#host.counters.entryIndex;
    state.source = { ...state.source, deadlinesIndex, holder: null, trustedAtMs: null, isStale: true };
    const doubt = (instance: InstanceHeader): void => state.instances.makeUnknown(instance, reason);
    return yield* sweeping(state, yield* state.instances.ordering(), isTakenAsUp, doubt, limit);
  }

  /** Whether the copies of a source have begun to become `unknown`, and some of them are still `up` or presumed. */
  #isPartlyDistrusted({ source: { name, trustedAtMs }, instances }: SourceState): boolean {
    return trustedAtMs === null && (instances.hasPresumed || (this.#host.copies.of(name)?.counts().up ?? 0) > 0);
  }

  /** @returns whether the source is gone */
  *#removing(
    state: SourceState,
    type: 'deregistered' | 'expired',
    actor: string | undefined,
    reason: string,
  ): Sliced<boolean> {
    // A holder that returns after a part was removed must compare all instances again.
    state.source = { ...state.source, deadlinesIndex: this.#host.counters.entryIndex, holder: null };
    const drop = (instance: InstanceHeader): void => state.instances.drop(instance, type, actor, reason);
    if (!(yield* sweeping(state, state.instances.all(), () => true, drop))) return false;
    this.#states.delete(state.source.name);
    this.#host.copies.delete(state.source.name);
    return true;
  }

  #recordOf({ source, instances }: SourceState): SourceRecord {
    return recordOfSource(source, instances.size, this.#host.counters.leaseMs);
  }
}

function hasOtherOrigin(source: StoredSource, { kind, origin }: OpenSourceCommand): boolean {
  return source.kind !== kind || source.origin !== origin;
}

/** Whether the command makes a local source remote, or a remote source local. */
function changesRemote(source: StoredSource, { distance }: OpenSourceCommand): boolean {
  return (source.distance === undefined) !== (distance === undefined);
}

/**
 * Changes the instances of a source that need it, in the order of `instances`. It skips those of other owners.
 * @returns `false` if more than `limit` instances needed the change, so that some of them are left
 */
function* sweeping(
  { source }: SourceState,
  instances: Iterable<InstanceHeader>,
  needsChange: (instance: InstanceHeader) => boolean,
  change: (instance: InstanceHeader) => void,
  limit = source.distance === undefined ? Number.POSITIVE_INFINITY : maxCopiesPerEntry,
): Sliced<boolean> {
  let [changed, skipped] = [0, 0];
  for (const instance of instances) {
    if (instance.registration.source === source.name && needsChange(instance)) {
      if (changed++ === limit) return false;
      change(instance);
      yield;
    } else if (++skipped % instancesPerPause === 0) yield;
  }
  return true;
}

export type ReadonlySourceTable = Pick<SourceTable, 'size' | 'records' | 'record' | 'isHeldWith' | 'dueAt'>;
