import { crossingOf } from '../../../shared/replicated/access/environments.ts';
import { readReason } from '../../../shared/replicated/causes/recorded-reasons.ts';
import { isInMaintenance } from '../../../shared/replicated/conditions.ts';
import { hasPeerAtAddress, siteOfHeader } from '../../../shared/replicated/drains/addresses.ts';
import { processOf } from '../../../shared/replicated/drains/processes.ts';
import { isLaterStep, type StoredRun } from '../../../shared/replicated/drains/runs.ts';
import { apartFrom, serverOf, workersOf } from '../../../shared/replicated/drains/servers.ts';
import type {
  CommandRefusal,
  CommandResult,
  Instance,
  SetMaintenanceCommand,
  Tombstone,
} from '../../../shared/replicated/machine.ts';
import {
  holdersOf,
  inService,
  type StoredMaintenance,
  storedMaintenance,
} from '../../../shared/replicated/maintenance.ts';
import type { Registration } from '../../../shared/replicated/records.ts';
import type { Catalog } from '../catalog/catalog.ts';
import { instanceOf } from '../catalog/packed-registration.ts';
import { notListed } from '../command-results.ts';
import { maintenanceAfter } from '../maintenance-changes.ts';
import type { Tombstones } from '../memories.ts';
import type { Departure } from './departures.ts';
import { type DrainScope, drainAfterRemoval, heldOnlyBy, holderOf, withDrain, without } from './holders.ts';
import { hasProvedBoot, maintenanceAfterRegistration } from './hosted-drains.ts';
import {
  afterSharedMaintenance,
  drainForNewId,
  findOtherIds,
  hasJoinedRun,
  isEarlierId,
  isHeldBy,
  isNamed,
  isOlder,
  isSetAside,
  resumesMaintenance,
  withoutCopiedDrains,
  withoutSharedMaintenance,
  withSharedMaintenance,
} from './process-drains.ts';
import { protectedRemainsOf, shortHashOf, siteHashOf, withRemains } from './removed-drains.ts';
import { cancelled, isOfSameServer, needsNewTurn, runAfter } from './runs.ts';
import type { Now } from './turns.ts';

/** A listed or removed instance whose drain a run holds. */
export interface Restarting extends Pick<Registration, 'name' | 'id' | 'metadata'> {
  readonly leaseId: number;
  readonly settings: StoredMaintenance;
  readonly place?: string | undefined;
  /** This time of the leader's wall clock is absent while the instance is listed. */
  readonly removedAtMs?: number;
}

/** How a command reaches an instance that it does not name. */
export type Via = 'node' | 'server';

type Host = Now & { revision: number };

/** Lists the next version of an instance, and records the event. */
type Replace = (previous: Instance, instance: Instance) => void;

/** Stores the drains and the weights of listed and removed instances. This class has no state of its own. */
export class InstanceDrains {
  readonly #host: Host;
  readonly #catalog: Catalog;
  readonly #tombstones: Tombstones;
  readonly #replace: Replace;

  constructor(host: Host, catalog: Catalog, tombstones: Tombstones, replace: Replace) {
    this.#host = host;
    this.#catalog = catalog;
    this.#tombstones = tombstones;
    this.#replace = replace;
  }

  /** The caller has asked the guard. */
  set(command: SetMaintenanceCommand, via?: Via): CommandResult {
    const previous = this.#catalog.find(command.name, command.id);
    if (!previous) return this.#setOfRemoved(command);
    const isOtherId = via === 'server' && this.#processOf(previous.registration) !== undefined;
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
    for (const each of this.#otherIdsOf(former.registration)) this.#shareMaintenance(each, false);
  }

  #shareMaintenance(previous: Instance, begins: boolean): CommandResult {
    const stored = begins
      ? withSharedMaintenance(previous.maintenance, this.#host.wallMs)
      : afterSharedMaintenance(previous, this.#otherIdsOf(previous.registration));
    const isChanged = stored !== previous.maintenance;
    if (isChanged) this.#store(previous, stored);
    const { draining, weight } = stored ?? inService;
    return { type: 'maintenance', revision: isChanged ? this.#host.revision : previous.revision, draining, weight };
  }

  /** The run remembers a shared address, because the other instances may be gone at the moment when one registers again. */
  #withSharing(instance: Instance, stored: Instance['maintenance']): Instance['maintenance'] {
    if (!stored?.run || stored.run.sharesAddress) return stored;
    const site = siteOfHeader(instance);
    const listed = site === undefined ? [] : [...(this.#catalog.service(instance.registration.name)?.headers() ?? [])];
    const atSite = listed.filter((each) => siteOfHeader(each) === site).map(instanceOf);
    const ofProcess = this.#host.has.processes ? findOtherIds(this.#catalog, instance.registration) : [];
    const apart = atSite.filter(({ leaseId }) => !ofProcess.some((each) => each.leaseId === leaseId));
    const others = this.#isWorker(instance.registration) ? apartFrom(instance, atSite) : apart;
    return hasPeerAtAddress(instance, others) ? { ...stored, run: { ...stored.run, sharesAddress: true } } : stored;
  }

  /** The run remembers its server, because a tombstone does not. */
  #withServer({ registration }: Instance, stored: Instance['maintenance']): Instance['maintenance'] {
    if (!stored?.run || stored.run.server) return stored;
    const server = this.#isWorker(registration) ? serverOf(registration) : this.#processOf(registration);
    return server ? { ...stored, run: { ...stored.run, server: shortHashOf(server) } } : stored;
  }

  /** A source and a host agent decide about the drains of their instances one by one. */
  #isWorker(registration: Registration): boolean {
    if (!this.#host.has.servers || registration.source || registration.compat?.consul.hosted) return false;
    return serverOf(registration) !== undefined;
  }

  #processOf(registration: Registration): string | undefined {
    return this.#host.has.processes ? processOf(registration) : undefined;
  }

  /** Omits the ids that a successor has replaced. */
  #otherIdsOf(own: Registration): Instance[] {
    const ids = this.#host.has.processes ? findOtherIds(this.#catalog, own) : [];
    return ids.filter((each) => !isHeldBy(each, 'successor'));
  }

  /** The only id of a process can share its drain too, with an id that registers later. */
  #sharesDrain(instance: Instance): boolean {
    const own = instance.registration;
    if (this.#isWorker(own)) return true;
    return this.#processOf(own) !== undefined && !isEarlierId(instance, this.#otherIdsOf(own));
  }

  /** Returns the listed instances that share the drain of `own`. An instance has either other workers or other ids. */
  #beside(own: Registration): Instance[] {
    return [...this.#workersBeside(own), ...this.#otherIdsOf(own)];
  }

  /** Returns the listed workers of the same server, without the id of `own`. */
  #workersBeside(own: Registration): Instance[] {
    if (!this.#isWorker(own)) return [];
    return workersOf(own, [...(this.#catalog.service(own.name)?.headers() ?? [])])
      .map(instanceOf)
      .filter(({ registration }) => registration.id !== own.id && this.#isWorker(registration));
  }

  /**
   * Returns `id`, and the ids that share its drain: the other workers of its server or the other ids of its process, also
   * those that have left during a restart. A leader comes last, so that no worker is elected just before its own drain.
   */
  idsOfServer(name: string, id: string): string[] {
    const listed = this.#catalog.find(name, id);
    if (listed && this.#processOf(listed.registration) && resumesMaintenance(listed)) return [id];
    const run = listed ? listed.maintenance?.run : this.#tombstones.find(name, id)?.drain?.settings.run;
    const ofRun = run?.server
      ? this.restartingOf(name).filter(({ settings }) => isOfSameServer(run, settings.run))
      : [];
    const workers = listed ? this.#beside(listed.registration).map(({ registration }) => registration) : [];
    const leads = (each: string): number => Number(this.#catalog.headerOf(name, each)?.leaderToken !== undefined);
    return [...new Set([id, ...[...workers, ...ofRun].map((each) => each.id)])].sort((a, b) => leads(a) - leads(b));
  }

  /**
   * Returns the ids that a maintenance of `id` reaches. It spares the newer ids of a process, because a program may begin
   * its maintenance after its successor has registered.
   */
  idsOfMaintenance(name: string, id: string): string[] {
    const named = this.#catalog.find(name, id);
    const newer = named ? this.#otherIdsOf(named.registration).filter((each) => isOlder(named, each)) : [];
    const spared = new Set(newer.map(({ registration }) => registration.id));
    return this.idsOfServer(name, id).filter((each) => !spared.has(each));
  }

  /**
   * Returns the ids that an operator's drain of `id` reaches, or its undo. The drain of an earlier id is a way to get rid of
   * that id, so it spares the running process, and outlasts the drains of that process.
   */
  idsOfPlainDrain(name: string, id: string, begins: boolean): string[] {
    const named = this.#catalog.find(name, id);
    if (!named) return this.idsOfServer(name, id);
    const others = this.#otherIdsOf(named.registration);
    if (begins && isEarlierId(named, others)) return [id];
    const setAside = others.filter((each) => isSetAside(each, named, [named, ...others]));
    return this.idsOfServer(name, id).filter((each) => !setAside.some(({ registration }) => registration.id === each));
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

  /** Returns the instances of a service whose drain a run holds, with the newest first. */
  restartingOf(name: string): Restarting[] {
    const found: Restarting[] = [];
    for (const id of this.#catalog.restarting.idsOf(name)) {
      const instance = this.#catalog.find(name, id);
      if (!instance?.maintenance) continue;
      const { registration, leaseId, maintenance: settings } = instance;
      found.push({ name, id, metadata: registration.metadata, leaseId, settings, place: siteHashOf(registration) });
    }
    for (const { id, leaseId, drain, atWallMs } of this.#tombstones.drainedOf(name))
      if (drain?.settings.run) found.push({ name, id, leaseId, ...drain, removedAtMs: atWallMs });
    return found.sort((a, b) => b.leaseId - a.leaseId);
  }

  /** Returns the recent removals from a node, with the newest first. */
  departuresFrom(node: string): Departure[] {
    const name = node.toLowerCase();
    return this.#tombstones
      .departures()
      .filter((each) => each.node === name)
      .reverse();
  }

  /** Returns the refusal of a registration whose id is not listed, and has a drain in another environment. */
  refusalOf({ name, id }: Registration, within: readonly string[] | undefined): CommandRefusal | null {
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
  takeFor(registration: Registration, before: Instance | undefined, leaseId?: number): Instance['maintenance'] {
    // An instance that restarts under the same id is still the one that an operator drains.
    const listed = registration.compat
      ? maintenanceAfterRegistration(registration, before, this.#catalog, this.#tombstones, this.#host)
      : before?.maintenance;
    if (before && !holdersOf(listed).includes('successor'))
      return this.#changesProcess(before, registration) ? this.#regroup(before, registration, listed) : listed;
    const tombstone = this.#tombstones.find(registration.name, registration.id);
    const own = before
      ? without(listed, 'successor')
      : withRemains(listed, tombstone, registration, leaseId, this.#host);
    const workers = this.#workersToFollow(registration, own);
    if (workers.length > 0) return this.#asWorker(registration, own, workers);
    const joined = this.#asIdOfProcess(registration, own);
    const predecessors = holdersOf(joined).includes('restart') ? [] : this.#restartingAt(registration);
    for (const each of predecessors) this.#retire(each);
    return predecessors.length > 0 ? withDrain(own, drainAfterRemoval(predecessors[0]?.settings)) : joined;
  }

  /** Whether a listed id moves to another process, as when it adds a check. That matters only if there is any drain. */
  #changesProcess(before: Instance, registration: Registration): boolean {
    if (!registration.compat || !this.#catalog.service(registration.name)?.draining) return false;
    return this.#processOf(before.registration) !== this.#processOf(registration);
  }

  /** Ends the drains that an id and its former process have copied from each other, and gives it that of its new process. */
  #regroup(before: Instance, registration: Registration, listed: Instance['maintenance']): Instance['maintenance'] {
    const former = this.#otherIdsOf(before.registration);
    for (const each of former) {
      const stored = withoutCopiedDrains(each, [before], former);
      if (stored !== each.maintenance) this.#store(each, stored);
    }
    const kept = withoutCopiedDrains({ ...before, maintenance: listed }, former, this.#otherIdsOf(registration));
    const own = hasJoinedRun(before, former) ? without(kept, 'restart') : kept;
    return own?.draining ? own : this.#asIdOfProcess(registration, own);
  }

  /** A new id of a restarting process drains too. This searches the service only if there is any drain. */
  #asIdOfProcess(registration: Registration, own: Instance['maintenance']): Instance['maintenance'] {
    if (!registration.compat || !this.#catalog.service(registration.name)?.draining) return own;
    const others = this.#otherIdsOf(registration);
    const drain = drainForNewId(registration, own, others);
    // The process is back in use, so a plain drain now stands only for the earlier ids.
    if (!drain?.draining && !own?.draining) for (const each of others.filter(isNamed)) this.#setNamed(each, undefined);
    if (drain?.run) this.#forgetRemoved(registration.name, drain.run);
    return withDrain(own, drain && { ...drain, run: drain.run ?? own?.run });
  }

  /** Returns the workers whose drain a new worker must follow. It searches the service only if there is any drain. */
  #workersToFollow(registration: Registration, own: Instance['maintenance']): Instance[] {
    const { name } = registration;
    if (!this.#isWorker(registration)) return [];
    if (!own?.draining && !this.#catalog.service(name)?.draining && this.restartingOf(name).length === 0) return [];
    return this.#workersBeside(registration).filter(({ maintenance }) => !holdersOf(maintenance).includes('successor'));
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
    for (const each of this.restartingOf(name))
      if (each.removedAtMs !== undefined && isOfSameServer(run, each.settings.run)) this.#retire(each);
  }

  /** Returns the instance, or the workers of the server, whose restart a registration at this address continues. */
  #restartingAt(registration: Registration): Restarting[] {
    const restarting = this.restartingOf(registration.name);
    const place = restarting.length > 0 ? siteHashOf(registration) : undefined;
    const newest = place && restarting.find((each) => each.place === place && !each.settings.run?.sharesAddress);
    if (!newest) return [];
    const all = [
      newest,
      ...restarting.filter((each) => each !== newest && isOfSameServer(newest.settings.run, each.settings.run)),
    ];
    return all.some(({ settings }) => settings.run?.sharesAddress) ? [] : all;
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
    if (!maintenance?.isNamed) return;
    const workers = this.#beside(registration);
    if (workers.some((each) => each.maintenance?.isNamed)) return;
    const isProcess = this.#processOf(registration) !== undefined;
    const lasts =
      holdersOf(drainAfterRemoval(maintenance)).includes('operator') ||
      (cause !== 'deregistered' && !workers.some(({ status }) => status === 'up')) ||
      (isProcess && readReason(reason)?.kind === 'replaced-by-new-id');
    const hasOwnDrain = (each: Instance): boolean => isProcess && isSetAside(each, removed, [removed, ...workers]);
    const sharing = workers.filter((each) => isHeldBy(each, 'operator') && !hasOwnDrain(each));
    if (!lasts) for (const each of sharing) this.#store(each, without(each.maintenance, 'operator'));
    else if (isProcess) this.#setNamed(sharing.at(-1), true);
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
    else if (holdersOf(maintenance).includes('successor') && this.#restartingAt(registration).length === 0)
      this.#store(instance, without(maintenance, 'successor'));
  }

  #store(previous: Instance, maintenance: Instance['maintenance']): void {
    this.#replace(previous, { ...previous, revision: ++this.#host.revision, maintenance });
  }

  /** Tombstones age in order, so a changed one counts as new. */
  #bury(tombstone: Tombstone): void {
    this.#tombstones.add({ ...tombstone, atLeaseMs: this.#host.leaseMs });
  }
}
