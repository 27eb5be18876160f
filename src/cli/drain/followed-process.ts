import { sleep } from '../../client/calls/facilities.ts';
import type { PastChange } from '../../shared/model/history.ts';
import { needsHeartbeats } from '../../shared/replicated/checks/checks.ts';
import { hasPeerAtAddress, sharesAddress } from '../../shared/replicated/drains/addresses.ts';
import { isGuarded } from '../../shared/replicated/drains/guard.ts';
import { otherIdsOf } from '../../shared/replicated/drains/processes.ts';
import { apartFrom, workersOf } from '../../shared/replicated/drains/servers.ts';
import type { InstanceKey } from '../../shared/replicated/queries/catalog-queries.ts';
import type { InstanceRecord } from '../../shared/replicated/records.ts';
import { proofMsOf } from './recovery.ts';
import { findLookalikes } from './second-id.ts';
import { isAtSiteOf, newestOf, recordOf, removalsOf, successorOf } from './succession.ts';
import type { TargetContext } from './target.ts';

/** The pause between two reads that wait for a heartbeat. */
const heartbeatLookMs = 500;

export interface Look {
  readonly instances: readonly InstanceRecord[];
  readonly own: InstanceRecord | undefined;
}

export interface FoundProcess extends Look {
  readonly removal?: PastChange | undefined;
  /** The removals of the whole service. They are read only if the instance has failed or left. */
  readonly removals?: readonly PastChange[];
}

/**
 * What a newer id at the site of the process means. Without heartbeats, the records do not show that.
 * - `own`: it is a successor.
 * - `shared`: it is a peer, as behind a load balancer. This state is final.
 * - `maybe-shared`: it could be either.
 * - `contested`: there is such an id, and only the registry can say whether the drain has moved to it.
 */
type Site = 'own' | 'shared' | 'maybe-shared' | 'contested';

/** Reads the instance of one process, or one worker of a server. Its id changes if a successor registers. */
export class FollowedProcess {
  /** The earlier ids that never expire, as of the last read. */
  leftovers: readonly string[] = [];
  readonly #context: TargetContext;
  /** All ids that the process has had. */
  readonly #ids = new Set<string>();
  #key: InstanceKey;
  #latest: InstanceRecord | undefined;
  #site: Site = 'maybe-shared';
  /** The greatest lease among the server's workers at its drain. A worker with a greater lease has started since. */
  #lastOldLeaseId: number | undefined;
  /** The most workers that have started since the drain and were listed at one time. */
  #mostNewWorkers = 0;
  /** The ids that were listed at the drain. It is absent before the drain, and if the drain has left a lookalike in use. */
  #oldIds: ReadonlySet<string> | undefined;

  constructor(key: InstanceKey, context: TargetContext) {
    this.#key = key;
    this.#context = context;
  }

  get key(): InstanceKey {
    return this.#key;
  }

  /** The latest known record of the instance, even after its removal. */
  get latest(): InstanceRecord | undefined {
    return this.#latest;
  }

  get sharesAddress(): boolean {
    return this.#site === 'shared';
  }

  get hasUnclearSuccessor(): boolean {
    return this.#site === 'contested';
  }

  /** Takes the registry's answer to whether the followed id can still hold a drain. */
  settle(keepsDrain: boolean): void {
    if (!keepsDrain && !this.sharesAddress) this.#site = 'own';
    else if (this.hasUnclearSuccessor) this.#site = 'shared';
  }

  /** @param instances the instances at the moment when the followed id got its drain, with the drains of its lookalikes */
  noteDrain(instances: readonly InstanceRecord[]): void {
    this.settle(true);
    const own = this.#latest;
    const isWholeProcess = own && findLookalikes(own, instances).every(({ draining }) => draining);
    this.#oldIds = isWholeProcess ? new Set(instances.map(({ id }) => id)) : undefined;
    if (own) this.#lastOldLeaseId = newestOf([own, ...workersOf(own, instances)])?.lease_id;
    const hasNeighbour = own && apartFrom(own, instances).some((each) => each.id !== own.id && isAtSiteOf(own, each));
    if (!this.sharesAddress) this.#site = hasNeighbour ? 'maybe-shared' : 'own';
  }

  /** If the instance is not listed, the history has its address, at which a successor may serve. */
  async find(): Promise<FoundProcess> {
    const { client, stopped: signal } = this.#context;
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
    return { ...(await this.read()), removal, removals: changes };
  }

  async read(): Promise<Look> {
    const instances = await this.#context.client.getInstances(this.#key.name, {}, { signal: this.#context.stopped });
    const listed = () => instances.find(({ id }) => id === this.#key.id);
    const former = listed() ?? this.#latest;
    const own = listed();
    if (own && isGuarded(own)) this.#keep(own, instances);
    else if (former) {
      if (await this.#hasHadPeer(former, instances)) this.#site = 'shared';
      this.#follow(former, instances);
      this.#followOtherId(instances);
      this.#followWorker(instances);
    }
    this.leftovers = instances
      .filter((each) => each.id !== this.#key.id && this.#ids.has(each.id) && each.draining && !needsHeartbeats(each))
      .map(({ name, id }) => `${name}/${id}`);
    return { instances, own: listed() };
  }

  /** The end of a drain returns the earlier ids to the traffic, if the registry knows them as ids of this process. */
  async reviewLeftovers(): Promise<void> {
    if (this.leftovers.length === 0) return;
    const { client, stopped: signal } = this.#context;
    // The restart has ended, so a failed read costs only a warning.
    const instances = await client.getInstances(this.#key.name, {}, { signal }).catch(() => []);
    const drained = instances.filter(({ draining }) => draining).map(({ name, id }) => `${name}/${id}`);
    this.leftovers = this.leftovers.filter((label) => drained.includes(label));
  }

  /** A newer id at the address of an instance in use is a peer or a successor. The next heartbeat, or its absence, tells which. */
  async #readSettled(): Promise<Look> {
    const { facilities, stopped } = this.#context;
    for (const startMs = facilities.monotonicMs(); ;) {
      const { instances, own } = await this.read();
      const isOpen = own && needsHeartbeats(own) && !this.sharesAddress && successorOf(own, instances);
      if (!isOpen || facilities.monotonicMs() - startMs > proofMsOf(own)) return { instances, own };
      await sleep(facilities, heartbeatLookMs, stopped);
      stopped?.throwIfAborted();
    }
  }

  /** An instance in use stays the target. If it sends no heartbeats, nothing can show that a newer id is more than a peer. */
  #keep(own: InstanceRecord, others: readonly InstanceRecord[]): void {
    this.#latest = own;
    if (hasPeerAtAddress(own, apartFrom(own, others)) || (!needsHeartbeats(own) && successorOf(own, others)))
      this.#site = 'shared';
  }

  /** A peer that has just restarted looks like a successor until the next heartbeat, but the earlier lives of both overlap. */
  async #hasHadPeer(former: InstanceRecord, listed: readonly InstanceRecord[]): Promise<boolean> {
    if (this.#site !== 'maybe-shared' || !needsHeartbeats(former) || !successorOf(former, listed)) return false;
    const removals = await removalsOf(this.#context.client, former.name, this.#context.stopped);
    const lives = [former, ...listed, ...removals.map(recordOf)].filter((each) => isAtSiteOf(former, each));
    return lives.some((each) => each.id === former.id && sharesAddress(each, apartFrom(each, lives)));
  }

  #follow(former: InstanceRecord, others: readonly InstanceRecord[]): void {
    this.#ids.add(former.id);
    if (sharesAddress(former, apartFrom(former, others))) this.#site = 'shared';
    const successor = !this.sharesAddress && successorOf(former, others);
    if (successor && this.#site === 'maybe-shared' && !needsHeartbeats(former)) this.#site = 'contested';
    this.#latest = (!this.hasUnclearSuccessor && successor) || former;
    this.#key = { name: this.#key.name, id: this.#latest.id };
  }

  /**
   * Before the drain, any listed id stands for a process whose followed id has left. After it, a new id that has got the drain
   * is the restarted process.
   */
  #followOtherId(instances: readonly InstanceRecord[]): void {
    const [former, oldIds] = [this.#latest, this.#oldIds];
    if (!former || (!oldIds && instances.some(({ id }) => id === former.id))) return;
    const candidates = oldIds
      ? findLookalikes(former, instances).filter(
          ({ id, draining }) => draining && !oldIds.has(id) && !this.#ids.has(id),
        )
      : otherIdsOf(former, instances);
    const next = newestOf(candidates);
    if (!next) return;
    this.#latest = next;
    this.#key = { name: next.name, id: next.id };
  }

  /** Before the drain, any living worker stands for the server. After it, only a new worker can show that the server works. */
  #followWorker(instances: readonly InstanceRecord[]): void {
    const former = this.#latest;
    const workers = former ? workersOf(former, instances) : [];
    const living = workers.filter(({ status }) => status !== 'unhealthy');
    const lastOld = this.#lastOldLeaseId;
    if (lastOld === undefined && living.some(({ id }) => id === former?.id)) return;
    if (lastOld !== undefined && this.#onlyRecycles(workers.filter(({ lease_id }) => lease_id > lastOld))) return;
    const worker = newestOf(living.filter(({ lease_id }) => lease_id > (lastOld ?? 0)));
    if (!worker) return;
    this.#latest = worker;
    this.#key = { name: worker.name, id: worker.id };
  }

  /**
   * Returns whether the followed worker keeps running while the server replaces others in order. The proof must not begin again with
   * each of those. A killed worker stays listed, so a crash loop raises the number of workers until one is unhealthy.
   */
  #onlyRecycles(newWorkers: readonly InstanceRecord[]): boolean {
    const hasGrown = newWorkers.length > this.#mostNewWorkers;
    if (hasGrown) this.#mostNewWorkers = newWorkers.length;
    const isFollowed = newWorkers.some(({ id }) => id === this.#key.id);
    return isFollowed && !hasGrown && newWorkers.every(({ status }) => status !== 'unhealthy');
  }
}
