import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isInMaintenance } from '../../../shared/replicated/conditions.ts';
import { isLaterStep, type StoredRun } from '../../../shared/replicated/drains/runs.ts';
import { serverOf } from '../../../shared/replicated/drains/servers.ts';
import { type RegistrationHeader, unpackRegistration } from '../../../shared/replicated/instance-header.ts';
import type {
  CommandRefusal,
  CommandResult,
  Instance,
  SetMaintenanceCommand,
  Tombstone,
} from '../../../shared/replicated/machine.ts';
import { holdersOf, inService, storedMaintenance } from '../../../shared/replicated/maintenance.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { instanceOf, isPlainRow } from '../catalog/packed-registration.ts';
import { notListed } from '../command-results.ts';
import { maintenanceAfter } from '../maintenance-changes.ts';
import type { Tombstones } from '../memories.ts';
import type { Departure } from './departures.ts';
import {
  type DrainScope,
  drainAfterRemoval,
  heldOnlyBy,
  holderOf,
  withDistinctHolders,
  withDrain,
  without,
} from './holders.ts';
import { hasProvedBoot, maintenanceAfterRegistration } from './hosted-drains.ts';
import {
  afterRollback,
  describeStaying,
  drainForNewId,
  hasJoinedRun,
  isHeldBy,
  isNamed,
  withoutCopiedDrains,
  withoutSharedMaintenance,
  withSharedMaintenance,
} from './process-drains.ts';
import type { ProcessIds } from './process-ids.ts';
import { RelatedInstances, type Restarting } from './related-instances.ts';
import { protectedRemainsOf, shortHashOf, withRemains } from './removed-drains.ts';
import { cancelled, needsNewTurn, runAfter } from './runs.ts';
import type { Now } from './turns.ts';

/** How a command reaches an instance that it does not name. */
export type Via = 'node' | 'server';

type Host = Now & { revision: number };

/** Lists the next version of an instance, and records the event. */
type Replace = (previous: Instance, instance: Instance) => void;

/** Stores the drains and the weights of listed and removed instances. This class has no state of its own. */
export class InstanceDrains {
  readonly related: RelatedInstances;
  readonly #host: Host;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #replace: Replace;

  constructor(host: Host, catalog: Catalog, tombstones: Tombstones, replace: Replace) {
    this.#host = host;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.#replace = replace;
    this.related = new RelatedInstances(host, catalog, tombstones);
  }

  /** The caller has asked the guard. */
  set(command: SetMaintenanceCommand, via?: Via): CommandResult {
    const previous = this.#catalog.find(command.name, command.id);
    if (!previous) return this.#setOfRemoved(command);
    const isOtherId = via === 'server' && this.related.processOf(previous.registration) !== undefined;
    if (isOtherId && command.holder) return this.#shareMaintenance(previous, command.draining === true);
    const isApart = previous.registration.compat?.consul.hosted || (command.holder && previous.maintenance?.run);
    const scope = via === 'node' ? 'node' : isApart || isOtherId ? 'hosted' : 'instance';
    const result = this.#setOfListed(command, previous, scope, !via && holderOf(command, scope) === 'operator');
    if (command.draining === false) this.#reviewSharedMaintenance(previous);
    return result;
  }

  /** @param isOfOperator whether an operator has named this instance */
  #setOfListed(
    command: SetMaintenanceCommand,
    previous: Instance,
    scope: DrainScope,
    isOfOperator: boolean,
  ): CommandResult {
    const isUndo = isOfOperator && command.draining === false;
    const before = isUndo ? withoutSharedMaintenance(previous.maintenance) : previous.maintenance;
    const { stored: after, isChanged: differs } = this.#after(command, before, scope);
    const isChanged = differs || before !== previous.maintenance;
    const namesAll = isOfOperator && command.draining && this.#sharesDrain(previous);
    const next = namesAll && after ? storedMaintenance({ ...after, isNamed: true }) : after;
    const stored = command.run?.step === 'renew' ? next : this.#withServer(previous, this.#withSharing(previous, next));
    const { draining, weight } = stored ?? inService;
    if (isChanged) this.#store(previous, stored);
    // Like a heartbeat, the renewal of a run takes no revision, and wakes no watch.
    else if (command.run || namesAll) this.#catalog.replace(previous, { ...previous, maintenance: stored });
    return { type: 'maintenance', revision: isChanged ? this.#host.revision : previous.revision, draining, weight };
  }

  /** Releases the other ids if the maintenance that `former` had is over. */
  #reviewSharedMaintenance(former: Instance): void {
    if (!isInMaintenance(former)) return;
    const ids = this.related.idsOfProcess(former.registration);
    // A newer maintenance holds every id that this one has held. Older levels still review all ids.
    if (this.#host.has.rollbacks && ids.hasNewerThan(former, 'inMaintenance')) return;
    const sharing = ids.otherHeaders().filter((each) => isHeldBy(each, 'other-id'));
    const [first] = sharing;
    if (!first) return;
    const listed = this.related.idsOfProcess(instanceOf(first).registration);
    const newest = listed.newestOf([first, ...listed.otherHeaders('inMaintenance')].filter(isInMaintenance));
    for (const each of sharing)
      if (!listed.isOlder(each, newest)) this.#store(instanceOf(each), withoutSharedMaintenance(each.maintenance));
  }

  #shareMaintenance(previous: Instance, begins: boolean): CommandResult {
    const stored = begins
      ? withSharedMaintenance(previous.maintenance, this.#host.wallMs)
      : this.#afterSharedMaintenance(previous);
    const isChanged = stored !== previous.maintenance;
    if (isChanged) this.#store(previous, stored);
    const { draining, weight } = stored ?? inService;
    return { type: 'maintenance', revision: isChanged ? this.#host.revision : previous.revision, draining, weight };
  }

  /** Returns the settings of an id after the end of a maintenance of its process. They stay if a newer id is still in one. */
  #afterSharedMaintenance(instance: Instance): Instance['maintenance'] {
    const { registration, maintenance } = instance;
    if (!isHeldBy(instance, 'other-id')) return maintenance;
    const lasts = this.related.idsOfProcess(registration).hasNewerThan(instance, 'inMaintenance');
    return lasts ? maintenance : withoutSharedMaintenance(maintenance);
  }

  /** The run remembers a shared address, because the other instances may be gone at the moment when one registers again. */
  #withSharing(instance: Instance, stored: Instance['maintenance']): Instance['maintenance'] {
    if (!stored?.run || stored.run.sharesAddress) return stored;
    return this.related.hasPeerAtAddress(instance)
      ? { ...stored, run: { ...stored.run, sharesAddress: true } }
      : stored;
  }

  /** The run remembers its server, because a tombstone does not. */
  #withServer({ registration }: Instance, stored: Instance['maintenance']): Instance['maintenance'] {
    if (!stored?.run || stored.run.server) return stored;
    const server = this.related.isWorker(registration) ? serverOf(registration) : this.related.processOf(registration);
    return server ? { ...stored, run: { ...stored.run, server: shortHashOf(server) } } : stored;
  }

  /** The only id of a process can share its drain too, with an id that registers later. */
  #sharesDrain(instance: Instance): boolean {
    const own = instance.registration;
    if (this.related.isWorker(own)) return true;
    return this.related.processOf(own) !== undefined && !this.related.idsOfProcess(own).hasNewerThan(instance);
  }

  #after(
    command: SetMaintenanceCommand,
    before: Instance['maintenance'],
    scope: DrainScope,
  ): { readonly stored: Instance['maintenance']; readonly isChanged: boolean } {
    const { has, wallMs } = this.#host;
    const field = scope === 'node' ? 'nodeRun' : 'run';
    const held = before?.[field];
    const unchanged = { stored: before, isChanged: false };
    if (command.run?.step === 'cancel') {
      if (!before || held?.id !== command.run.id) return unchanged;
      if (held.tookOver) return { stored: { ...before, [field]: cancelled(held) }, isChanged: false };
    }
    // After a boot, only the proof or an operator ends the drain.
    if (command.restart && command.draining === false && held?.hasBooted) return unchanged;
    const change = isLaterStep(command.run) ? unchanged : maintenanceAfter(command, before, has, scope);
    if (!change.stored?.draining) return change;
    const begins = !before?.draining && has.guardedDrains;
    const isOfRun = command.restart && command.draining && has.restartRuns;
    const tookOver = holdersOf(before).includes(holderOf(command, scope));
    const hasJoined = !tookOver && needsNewTurn(before, command);
    const run = isOfRun ? runAfter(held, command, this.#host, { tookOver, hasJoined }) : held;
    return {
      stored: storedMaintenance({ ...change.stored, ...(begins && { drainedAtMs: wallMs }), [field]: run }),
      isChanged: change.isChanged || run?.id !== held?.id,
    };
  }

  /** Ends or confirms the drain of a removed instance. No read shows it, so it takes no revision. */
  #setOfRemoved(command: SetMaintenanceCommand): CommandResult {
    const { name, id, draining, restart, weight, within } = command;
    const tombstone = this.#tombstones.find(name, id);
    const isMeant = weight === undefined && (draining === false || restart);
    if (!tombstone || !isMeant) return notListed;
    const { drain, kept, ...plain } = tombstone;
    const undone = !restart && kept?.settings ? kept : undefined;
    const subject = drain ?? undone;
    if (!subject) return notListed;
    const crossing = within && crossingOf(within, subject);
    if (crossing) return { type: 'refused', code: 'forbidden', details: crossing };
    // Without its restart, a drain ends with the removal.
    const settings = drainAfterRemoval(this.#after(command, drain?.settings, 'instance').stored);
    const rest = undone ? undone.weight && { metadata: undone.metadata, weight: undone.weight } : kept;
    if (!settings || this.#host.has.restartRuns)
      this.#bury({
        ...plain,
        ...(drain && settings && { drain: { ...drain, settings } }),
        ...(rest && { kept: rest }),
      });
    return { type: 'maintenance', revision: this.#host.revision, ...inService, draining: draining === true };
  }

  /** Returns the recent removals from a node, with the newest first. */
  departuresFrom(node: string): Departure[] {
    return this.#tombstones.departuresFrom(node.toLowerCase()).reverse();
  }

  /** Returns the refusal of a registration whose id is not listed, and has a drain in another environment. */
  refusalOf({ name, id }: RegistrationHeader, within: readonly string[] | undefined): CommandRefusal | null {
    if (!within) return null;
    const tombstone = this.#tombstones.find(name, id);
    const crossing = crossingOf(within, protectedRemainsOf(tombstone, this.#host.has));
    return crossing && { type: 'refused', code: 'forbidden', details: crossing };
  }

  /**
   * Returns the settings with which an instance registers. A new id at the address of a restarting instance takes the
   * drain away from that instance, so that the new process does not count before its proof.
   * @param leaseId the last lease id that the client has sent
   */
  takeFor(header: RegistrationHeader, before: Instance | undefined, leaseId?: number): Instance['maintenance'] {
    if (!before && isPlainRow(header) && !this.#mayInherit(header)) return undefined;
    const stored = this.#take(unpackRegistration(header), before, leaseId);
    return this.#host.has.distinctHolders ? withDistinctHolders(stored) : stored;
  }

  /** A new id gets settings only from its own tombstone, or from a drain in its service. */
  #mayInherit({ name, id }: RegistrationHeader): boolean {
    return (
      Boolean(this.#catalog.service(name)?.draining || this.#tombstones.find(name, id)) || this.related.hasAnyRun(name)
    );
  }

  #take(registration: Registration, before: Instance | undefined, leaseId?: number): Instance['maintenance'] {
    // An instance that restarts under the same id is still the one that an operator drains.
    const listed = registration.compat
      ? maintenanceAfterRegistration(registration, before, this.#catalog, this.#tombstones, this.#host)
      : before?.maintenance;
    if (before && !holdersOf(listed).includes('successor')) {
      if (this.#changesProcess(before, registration)) return this.#regroup(before, registration, listed);
      return listed?.draining ? this.#asRunningId({ ...before, maintenance: listed }) : listed;
    }
    const tombstone = this.#tombstones.find(registration.name, registration.id);
    const own = before
      ? without(listed, 'successor')
      : withRemains(listed, tombstone, registration, leaseId, this.#host);
    const workers = this.#workersToFollow(registration, own);
    if (workers.length > 0) return this.#asWorker(registration, own, workers);
    const joined = this.#asIdOfProcess(registration, own);
    const predecessors = holdersOf(joined).includes('restart') ? [] : this.related.restartingAt(registration);
    for (const each of predecessors) this.#retire(each);
    return predecessors.length > 0 ? withDrain(own, drainAfterRemoval(predecessors[0]?.settings)) : joined;
  }

  /** Works like `takeFor` for a registration that changes nothing, and returns the listed instance. */
  registeredAgain(before: Instance): Instance {
    if (!before.maintenance?.draining || isHeldBy(before, 'successor')) return before;
    const stored = this.#asRunningId(before);
    return stored === before.maintenance ? before : this.#store(before, stored);
  }

  /** An earlier id that registers again belongs to the running process, so the drains of the newer ids no longer cover it. */
  #asRunningId(instance: Instance): Instance['maintenance'] {
    const ids = this.related.idsOfProcess(instance.registration);
    if (!ids.followsRollbacks || !ids.hasNewerThan(instance)) return instance.maintenance;
    const stored = afterRollback(instance, ids);
    if (!stored?.draining) this.#returnToUse(ids);
    return stored;
  }

  /** The process is back in use, so a plain drain now stands only for the earlier ids. */
  #returnToUse(ids: ProcessIds): void {
    for (const each of ids.others('namedOrRestarting').filter(isNamed)) this.#setNamed(each, undefined);
  }

  /** Whether a listed id moves to another process, as when it adds a check. That matters only if there is any drain. */
  #changesProcess(before: Instance, registration: Registration): boolean {
    if (!registration.compat || !this.#catalog.service(registration.name)?.draining) return false;
    return this.related.processOf(before.registration) !== this.related.processOf(registration);
  }

  /** Ends the drains that an id and its former process have copied from each other, and gives it that of its new process. */
  #regroup(before: Instance, registration: Registration, listed: Instance['maintenance']): Instance['maintenance'] {
    const formerIds = this.related.idsOfProcess(before.registration);
    const [former, staying] = [formerIds.others(), describeStaying(formerIds)];
    for (const each of former) {
      const stored = withoutCopiedDrains(each, [before], staying);
      if (stored !== each.maintenance) this.#store(each, stored);
    }
    const joined = describeStaying(this.related.idsOfProcess(registration));
    const kept = withoutCopiedDrains({ ...before, maintenance: listed }, former, joined);
    const own = hasJoinedRun(before, former) ? without(kept, 'restart') : kept;
    return own?.draining ? own : this.#asIdOfProcess(registration, own);
  }

  /** A new id of a restarting process drains too. This searches the process only if it has a drain that can pass on. */
  #asIdOfProcess(registration: Registration, own: Instance['maintenance']): Instance['maintenance'] {
    if (!registration.compat || !this.#catalog.service(registration.name)?.draining) return own;
    const ids = this.related.idsOfProcess(registration);
    if (!ids.group?.countOf('namedOrRestarting')) return own;
    const drain = drainForNewId(registration, own, ids.others());
    if (!drain?.draining && !own?.draining) this.#returnToUse(ids);
    if (drain?.run) this.#forgetRemoved(registration.name, drain.run);
    return withDrain(own, drain && { ...drain, run: drain.run ?? own?.run });
  }

  /** Returns the workers whose drain a new worker must follow. It searches the service only if there is any drain. */
  #workersToFollow(registration: Registration, own: Instance['maintenance']): Instance[] {
    const { name } = registration;
    if (!this.related.isWorker(registration)) return [];
    if (!own?.draining && !this.#catalog.service(name)?.draining && !this.related.hasAnyRun(name)) return [];
    return this.related
      .workersBeside(registration)
      .filter(({ maintenance }) => !holdersOf(maintenance).includes('successor'));
  }

  /** A worker that joins a listed server drains exactly if that server does. */
  #asWorker(
    { name }: Registration,
    own: Instance['maintenance'],
    workers: readonly Instance[],
  ): Instance['maintenance'] {
    const drain = workers.find(({ maintenance }) => maintenance?.draining)?.maintenance;
    if (!drain && holdersOf(own).includes('restart')) return own;
    this.#forgetRemoved(name, drain?.run);
    return withDrain(own && heldOnlyBy(own, []), drain && { ...drain, isNamed: own?.isNamed });
  }

  /** The listed instances of a server keep its run, so the instances that have left need not. */
  #forgetRemoved(name: string, run: StoredRun | undefined): void {
    for (const each of this.related.sharingRun(name, run)) if (each.removedAtMs !== undefined) this.#retire(each);
  }

  /** A killed process stays listed as `up` for a while, and must not count beside its successor. */
  #retire({ name, id, settings }: Restarting): void {
    const listed = this.#catalog.find(name, id);
    const holders = holdersOf(settings).map((each) => (each === 'restart' ? 'successor' : each));
    if (listed) this.#store(listed, heldOnlyBy(settings, holders));
    const tombstone = this.#tombstones.find(name, id);
    if (!tombstone) return;
    const { drain: _drain, kept: _kept, ...plain } = tombstone;
    this.#bury(plain);
  }

  afterRemoval(removed: Instance, cause: Tombstone['cause'], reason?: string): void {
    this.#reviewSharedMaintenance(removed);
    this.#endNamedDrain(removed, cause, reason);
  }

  /**
   * A plain drain ends when its instance leaves, so the other workers or ids return to traffic when no named one is left.
   * Those that have fallen silent together with it keep the drain, as one process would until it returns. So does an id for
   * which a host agent has removed the named one.
   */
  #endNamedDrain(removed: Instance, cause: Tombstone['cause'], reason?: string): void {
    const { registration, maintenance } = removed;
    if (!maintenance?.isNamed || this.related.isAnyBeside(registration, 'namedOrRestarting', isNamed)) return;
    const isProcess = this.related.processOf(registration) !== undefined;
    const lasts =
      holdersOf(drainAfterRemoval(maintenance)).includes('operator') ||
      (cause !== 'deregistered' && !this.related.isAnyBeside(registration, 'all', ({ status }) => status === 'up')) ||
      (isProcess && readReason(reason)?.kind === 'replaced-by-new-id');
    if (lasts) {
      this.#setNamed(this.related.lastSharingWith(removed), true);
      return;
    }
    const setAside = new Set(this.related.setAsideBy(removed).map(({ leaseId }) => leaseId));
    for (const each of this.related.beside(registration))
      if (isHeldBy(each, 'operator') && !setAside.has(each.leaseId))
        this.#store(each, without(each.maintenance, 'operator'));
  }

  /** No read shows the mark, so this takes no revision. */
  #setNamed(instance: Instance | undefined, mark: true | undefined): void {
    if (!instance?.maintenance) return;
    const maintenance = storedMaintenance({ ...instance.maintenance, isNamed: mark });
    this.#catalog.replace(instance, { ...instance, maintenance });
  }

  /** Ends the drains that wait for a sign of life. */
  afterHeartbeat(leaseId: number): void {
    const instance = this.#catalog.byLease(leaseId);
    if (!instance) return;
    const { registration, maintenance } = instance;
    if (hasProvedBoot(instance, this.#host)) this.#store(instance, without(maintenance, 'node-restart'));
    // An instance that outlives the restart has only shared its address with the supposed successor.
    else if (holdersOf(maintenance).includes('successor') && this.related.restartingAt(registration).length === 0)
      this.#store(instance, without(maintenance, 'successor'));
  }

  #store(previous: Instance, maintenance: Instance['maintenance']): Instance {
    const instance = { ...previous, revision: ++this.#host.revision, maintenance };
    this.#replace(previous, instance);
    return instance;
  }

  /** Tombstones age in order, so a changed one counts as new. */
  #bury(tombstone: Tombstone): void {
    this.#tombstones.add({ ...tombstone, atLeaseMs: this.#host.leaseMs });
  }
}
