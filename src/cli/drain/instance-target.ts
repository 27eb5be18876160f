import { sleep } from '../../client/calls/facilities.ts';
import { isCrashReason, readReason } from '../../model/causes/recorded-reasons.ts';
import { needsHeartbeats } from '../../model/checks/checks.ts';
import { hasPeerAtAddress, sharesAddress } from '../../model/drains/addresses.ts';
import { environmentOf, isGuarded, minimumOf, shortfallOf } from '../../model/drains/guard.ts';
import { shortfallIn, tooFewInstances } from '../../model/drains/refusal.ts';
import { shortFailureOf } from '../../model/drains/short-failures.ts';
import { RegistryError } from '../../model/errors.ts';
import type { PastChange } from '../../model/history.ts';
import { agentService, nodeKey, nodeNameOf } from '../../model/nodes/nodes.ts';
import type { InstanceRecord, MaintenanceResult, MaintenanceUpdate } from '../../model/records.ts';
import type { InstanceKey } from '../../model/service.ts';
import { CommandError, exitCodes } from '../terminal/exit-codes.ts';
import { refusingAddressOf, untestableAddressOf } from './ports.ts';
import { isUnobserved, proofMsOf, Recovery } from './recovery.ts';
import { Run } from './run.ts';
import { refuseSecondId } from './second-id.ts';
import { downSince, isAtSiteOf, possibleReturnOf, recordOf, removalsOf, successorOf } from './succession.ts';
import {
  assumingUp,
  type DrainClient,
  type DrainRequest,
  hasCode,
  isTemporary,
  type RestartTarget,
  type TargetContext,
  wouldBeRefused,
} from './target.ts';

/** A command that has failed does not wait longer than this to describe the instance. */
const lastLookMs = 2_000;

/** The pause between two reads that wait for a heartbeat. */
const heartbeatLookMs = 500;

/** Returns the minimum that applies to the drain of one instance, or 0. */
function minimumFor(instances: readonly InstanceRecord[], own: InstanceRecord, { min_up = 0 }: DrainRequest): number {
  return Math.max(min_up, minimumOf(instances, environmentOf(own)));
}

/** Adds the declared minimum to a request. Members of 0.2.0 do not know a declared minimum, but fail for `min_up`. */
function guarded(update: MaintenanceUpdate, instances: readonly InstanceRecord[]): MaintenanceUpdate {
  const own = instances.find(({ id }) => id === update.id);
  const minimum = own && isGuarded(own) && !update.force ? minimumFor(instances, own, update) : 0;
  return minimum > 0 ? { ...update, min_up: minimum } : update;
}

/** Drains an instance, so that no release of the registry can do it unguarded. */
export async function drainInstance(client: DrainClient, update: MaintenanceUpdate): Promise<MaintenanceResult> {
  const instances = await client.getInstances(update.name).catch((error: unknown) => {
    if (isTemporary(error)) throw error;
    // The write fails for the same cause, such as an invalid name, and reports it in its own terms.
    return [];
  });
  return client.setMaintenance(guarded(update, instances));
}

interface Look {
  readonly instances: readonly InstanceRecord[];
  readonly own: InstanceRecord | undefined;
}

interface Found extends Look {
  readonly removal?: PastChange | undefined;
  /** The removals of the whole service. They are read only if the instance has failed or left. */
  readonly removals?: readonly PastChange[];
}

/** The restart of one instance. It follows the process, so its id changes if a successor registers. */
export class InstanceTarget implements RestartTarget {
  readonly run: Run;
  unguarded: readonly string[] = [];
  unobserved: readonly string[] = [];
  untestedAddress: string | null = null;
  leftovers: readonly string[] = [];
  leastReturnMs: number;
  readonly #restart: TargetContext;
  #key: InstanceKey;
  /** The latest known record of the instance, also after its removal. */
  #latest: InstanceRecord | undefined;
  #sharesAddress = false;
  /**
   * Without heartbeats, the records do not show whether a newer id at the same address is a peer or a successor. While it
   * may be a peer, it is followed only if the registry says that the drain has left the target.
   */
  #mayHavePeer = true;
  /** True if such an id waits for that answer. */
  #hasUnclearSuccessor = false;
  /** All ids that the process has had. */
  readonly #ids = new Set<string>();
  #idsBefore: ReadonlySet<string> = new Set();
  #recovery: Recovery;
  /** True if this command has drained an instance that was in use, or may have. */
  #tookOutOfUse = false;
  /** True if the instance had failed when it got its turn, and the minimum left no room for it. */
  #isRepair = false;
  /** True if this command has added its drain, also to another one. */
  #ownsDrain = false;
  /** The id whose drain the registry has confirmed. The registry keeps that drain while the id is not registered. */
  #drainedId: string | undefined;
  /** False while the registry does not know this run, because the instance was not registered when the run began. */
  #drainRevision = Number.POSITIVE_INFINITY;
  #hasBegun = false;

  constructor(key: InstanceKey, restart: TargetContext) {
    this.#key = key;
    this.#restart = restart;
    this.#recovery = new Recovery(undefined, restart.stayUpMs);
    this.leastReturnMs = restart.stayUpMs;
    this.run = new Run(restart.facilities, (update) => restart.client.setMaintenance({ ...this.#key, ...update }));
  }

  get label(): string {
    return `${this.#key.name}/${this.#key.id}`;
  }

  async drain(): Promise<'draining' | 'unregistered'> {
    const { request, stayUpMs } = this.#restart;
    const found = await this.#find();
    const { instances, own } = found;
    this.#refuseIfMoved(found);
    if (this.#latest && !this.#hasUnclearSuccessor) refuseSecondId(this.#latest, instances, request);
    this.#idsBefore = new Set(instances.map(({ id }) => id));
    this.#recovery = new Recovery(own?.lease_id, stayUpMs);
    if (own) {
      this.unguarded = minimumFor(instances, own, request) === 0 ? [own.name] : [];
      this.unobserved = isUnobserved(own, await this.#nodeOf(own)) ? [this.label] : [];
      this.leastReturnMs = Math.max(proofMsOf(own), stayUpMs);
    }
    const wasInUse = own !== undefined && !own.draining;
    if (wasInUse) this.#isRepair = !isGuarded(own) && wouldBeRefused(assumingUp(instances, [own]), [own.id], request);
    try {
      const revision = await this.#begin(instances);
      // If the write has changed nothing, a failed restart has left the drain, which is not this command's to undo.
      this.#ownsDrain ||= own !== undefined && revision > own.revision;
    } catch (error) {
      if (hasCode(error, 'service_not_found')) {
        this.#mayHavePeer = false;
        if (this.#hasUnclearSuccessor) {
          this.#settleSuccessor(false);
          return this.drain();
        }
        // The instance may have left, or got a successor, between the read and the write.
        if ((await this.#read()).own?.lease_id !== own?.lease_id) return this.drain();
        if (!own) {
          this.#guardUnregistered(found);
          await this.#testPort(instances);
          return 'unregistered';
        }
      }
      this.#tookOutOfUse ||= wasInUse && hasCode(error, 'outcome_unknown');
      throw error;
    }
    this.#tookOutOfUse ||= wasInUse;
    if (this.#hasUnclearSuccessor) this.#settleSuccessor(true);
    // For a drained id, only the write has shown that no successor has replaced it.
    if (this.#latest) refuseSecondId(this.#latest, instances, request);
    this.#mayHavePeer = instances.some(
      (each) => each.id !== this.#key.id && this.#latest && isAtSiteOf(this.#latest, each),
    );
    await this.#testPort(instances);
    return 'draining';
  }

  async #testPort(instances: readonly InstanceRecord[]): Promise<void> {
    if (this.#latest) this.untestedAddress = await untestableAddressOf(this.#latest, instances, this.#restart.refuses);
  }

  /** A dead id gets its turn without the guard, so the command must not stop a process that serves under another id. */
  #refuseIfMoved({ instances, own, removal, removals }: Found): void {
    const { request } = this.#restart;
    if (request.force || !removals || !this.#latest || (own && own.status !== 'unhealthy')) return;
    const moved = possibleReturnOf(this.#latest, own ? undefined : removal, instances, removals);
    if (!moved || minimumFor(instances, moved, request) === 0) return;
    throw new CommandError(
      `${this.label} has stopped, and may have returned as ${moved.id}, which the command would stop without a drain`,
      exitCodes.tooFewInstances,
      `restart it with the id ${moved.id}. If that is another process, add --force`,
    );
  }

  async #begin(instances: readonly InstanceRecord[]): Promise<number> {
    const { client, request, stayUpMs } = this.#restart;
    const { revision } = await this.run.begin(
      (update) => client.setMaintenance(guarded({ ...this.#key, ...update, ...request }, instances)),
      stayUpMs,
    );
    this.#drainedId = this.#key.id;
    this.#hasBegun = true;
    this.#drainRevision = revision;
    return revision;
  }

  /** If the instance is not listed, the history has its address, at which a successor may serve. */
  async #find(): Promise<Found> {
    const { client, stopped: signal } = this.#restart;
    const look = await this.#readSettled();
    if (look.own?.status === 'unhealthy' && needsHeartbeats(look.own))
      return { ...look, removals: await removalsOf(client, this.#key.name, signal) };
    if (look.own) return look;
    const query = { services: [this.#key.name], instance_id: this.#key.id, limit: 1 };
    const [last] = (await client.history(query, { signal })).changes;
    if (!last) return look;
    // In a crash loop, the successor that has the drain may be gone too.
    const changes = await removalsOf(client, this.#key.name, signal);
    this.#follow(recordOf(last), [...look.instances, ...changes.map(recordOf)]);
    const removal = changes.find(({ record }) => record.id === this.#key.id) ?? last;
    return { ...(await this.#read()), removal, removals: changes };
  }

  /** Returns the instance that stands for the record's node, if it has one, and if the token may read it. */
  async #nodeOf(record: InstanceRecord): Promise<InstanceRecord | undefined> {
    const { client, stopped: signal } = this.#restart;
    const node = nodeNameOf(record);
    if (node === undefined) return undefined;
    try {
      return (await client.list({ services: [agentService], metadata: { [nodeKey]: node } }, { signal }))[0];
    } catch (error) {
      if (hasCode(error, 'forbidden')) return undefined;
      throw error;
    }
  }

  /**
   * A failed release can leave an instance unregistered, and its repair must be possible. But with a mistyped id, the
   * command would restart a serving instance without any guard. The history tells the two cases apart.
   */
  #guardUnregistered({ instances, removal, removals = [] }: Found): void {
    const { request, wallMs } = this.#restart;
    if (request.force) return;
    if (!removal) {
      const message = `${this.label} is not registered, and the history does not know it. If the id is right, add --force.`;
      throw new RegistryError('service_not_found', message);
    }
    const removed = recordOf(removal);
    const nowMs = wallMs();
    const downMs = nowMs - Date.parse(downSince(removal, removals, this.#sharesAddress));
    const count = shortfallOf([...instances, removed], [removed.id], request.min_up);
    const refusal = count && shortFailureOf(removed.id, downMs, count, nowMs);
    if (refusal) throw tooFewInstances(refusal);
  }

  async isNeeded(): Promise<boolean> {
    if (!this.#tookOutOfUse) return false;
    const { instances } = await this.#read();
    const assumed = this.#latest && !this.#isRepair ? [this.#latest] : [];
    return wouldBeRefused(assumingUp(instances, assumed), [this.#key.id], this.#restart.request);
  }

  async confirmTakeover(): Promise<void> {
    const { request } = this.#restart;
    if (this.#tookOutOfUse || request.force) return;
    // If all instances have expired, the registry no longer knows their minimum.
    const known = this.#latest && minimumFor([this.#latest], this.#latest, request);
    await this.run.confirm(known || request.min_up);
  }

  async isOutOfUse(): Promise<boolean> {
    const { own } = await this.#read();
    return !own || own.draining === true;
  }

  async takeBack(): Promise<boolean> {
    const isBackInUse = this.#tookOutOfUse;
    if (!isBackInUse && !this.#ownsDrain) return false;
    await this.finish('cancel').catch((error: unknown) => {
      if (!hasCode(error, 'service_not_found')) throw error;
    });
    this.#ownsDrain = false;
    this.#tookOutOfUse = false;
    return isBackInUse;
  }

  async obstacle(): Promise<string | null> {
    const { instances, own } = await this.#read().catch((error: unknown) => {
      this.#recovery.reset();
      throw error;
    });
    if (own) {
      const { facilities, refuses } = this.#restart;
      await this.#drainNewcomer(own, instances);
      const refusing = this.untestedAddress ? null : await refusingAddressOf(own, refuses);
      const missing = this.#recovery.observe(own, facilities.monotonicMs(), refusing);
      if (missing === null) return this.#rivalOf(own, instances);
      if (own.status === 'up') return `${this.label} ${missing}`;
      return `${this.label} ${missing}${this.#newIdText(instances)}`;
    }
    this.#recovery.reset();
    return `${this.label} is not registered${this.#newIdText(instances)}`;
  }

  async latestCrash(): Promise<string | undefined> {
    const removals = await removalsOf(this.#restart.client, this.#key.name, this.#restart.stopped);
    const { reason } =
      removals.find(({ record, revision }) => record.id === this.#key.id && revision > this.#drainRevision) ?? {};
    return reason && isCrashReason(readReason(reason)) ? reason : undefined;
  }

  /** An instance that was not registered has no drain to inherit. It must not give others their turn before its proof. */
  async #drainNewcomer(own: InstanceRecord, instances: readonly InstanceRecord[]): Promise<void> {
    const { request } = this.#restart;
    if (own.draining) this.#drainedId = own.id;
    if (this.#drainedId === own.id || request.force || minimumFor(instances, own, request) === 0) return;
    if (own.status !== 'up' || wouldBeRefused(instances, [own.id], request)) return;
    await this.#begin(instances).catch((error: unknown) => {
      if (!shortfallIn(error)) throw error;
    });
  }

  /** Two runs can repair an instance that is not registered. The run that did not get the drain waits for the other one. */
  async #rivalOf(own: InstanceRecord, instances: readonly InstanceRecord[]): Promise<string | null> {
    if (this.#hasBegun || !own.draining) return null;
    try {
      await this.#begin(instances);
      return null;
    } catch (error) {
      if (!shortfallIn(error)) throw error;
      return `${this.label} is still drained by another run`;
    }
  }

  #newIdText(instances: readonly InstanceRecord[]): string {
    const added = instances.find(({ id }) => id !== this.#key.id && !this.#idsBefore.has(id));
    if (!added) return '';
    return `. If it has returned as ${added.id}, give it a fixed id: a new id is recognised only at the same address`;
  }

  finish(step?: 'cancel'): Promise<MaintenanceResult> {
    const { client, request } = this.#restart;
    return this.run.end((update) => client.setMaintenance({ ...this.#key, ...update, force: request.force }), step);
  }

  async aftermath(): Promise<{ readonly state: string; readonly hint: string }> {
    const { client, undoLine } = this.#restart;
    const { name, id } = this.#key;
    const instances = await client.getInstances(name, {}, { timeoutMs: lastLookMs }).catch(() => null);
    const own = instances?.find((each) => each.id === id);
    // The old id has a drain, so a second run with it would stop an unrecognised successor without any guard.
    const mayHaveMoved = instances && own?.status !== 'up' && this.#newIdText(instances) !== '';
    const rerun = mayHaveMoved
      ? 'look up which id the process has now, and restart it only with that id'
      : 'repair the instance, and run this command again';
    if (instances === null || (own ? own.draining : this.#drainedId === id))
      return {
        state: `${this.label} stays drained`,
        hint: `${rerun}. If it works, end the drain with: ${undoLine([name, id])}`,
      };
    const state = own ? 'has registered again without its drain' : 'is not registered, so it has no drain';
    return { state: `${this.label} ${state}`, hint: rerun };
  }

  async #read(): Promise<Look> {
    const instances = await this.#restart.client.getInstances(this.#key.name, {}, { signal: this.#restart.stopped });
    const listed = () => instances.find(({ id }) => id === this.#key.id);
    const former = listed() ?? this.#latest;
    const own = listed();
    if (own && isGuarded(own)) this.#keep(own, instances);
    else if (former) this.#follow(former, instances);
    if (this.#hasBegun && this.#hasUnclearSuccessor) {
      this.#settleSuccessor(await this.#keepsDrain());
      return this.#read();
    }
    this.leftovers = instances
      .filter((each) => each.id !== this.#key.id && this.#ids.has(each.id) && each.draining && !needsHeartbeats(each))
      .map(({ name, id }) => `${name}/${id}`);
    return { instances, own: listed() };
  }

  /** A newer id at the address of an instance in use is a peer or a successor. The next heartbeat, or its absence, tells which. */
  async #readSettled(): Promise<Look> {
    const { facilities, stopped } = this.#restart;
    for (const startMs = facilities.monotonicMs(); ; ) {
      const { instances, own } = await this.#read();
      const isOpen = own && needsHeartbeats(own) && !this.#sharesAddress && successorOf(own, instances);
      if (!isOpen || facilities.monotonicMs() - startMs > proofMsOf(own)) return { instances, own };
      await sleep(facilities, heartbeatLookMs, stopped);
      stopped?.throwIfAborted();
    }
  }

  /** An instance in use stays the target. If it sends no heartbeats, nothing can show that a newer id is more than a peer. */
  #keep(own: InstanceRecord, others: readonly InstanceRecord[]): void {
    this.#latest = own;
    this.#sharesAddress ||=
      hasPeerAtAddress(own, others) || (!needsHeartbeats(own) && successorOf(own, others) !== undefined);
  }

  #follow(former: InstanceRecord, others: readonly InstanceRecord[]): void {
    this.#ids.add(former.id);
    this.#sharesAddress ||= sharesAddress(former, others);
    const successor = !this.#sharesAddress && successorOf(former, others);
    if (successor && this.#mayHavePeer && !needsHeartbeats(former)) this.#hasUnclearSuccessor = true;
    this.#latest = (!this.#hasUnclearSuccessor && successor) || former;
    this.#key = { name: this.#key.name, id: this.#latest.id };
  }

  #settleSuccessor(isPeer: boolean): void {
    this.#sharesAddress ||= isPeer;
    this.#mayHavePeer = isPeer;
    this.#hasUnclearSuccessor = false;
  }

  /** A refusal also shows that no successor has taken the drain. */
  #keepsDrain(): Promise<boolean> {
    return this.run.confirm().catch((error: unknown) => {
      if (!shortfallIn(error)) throw error;
      return true;
    });
  }
}
