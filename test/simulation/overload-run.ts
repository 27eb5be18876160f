import { FairQueue } from '../../src/shared/base/runtime/fair-queue.ts';
import { has } from '../../src/shared/model/advice/findings.ts';
import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ttl = { heartbeat_interval: 1, unhealthy_after: 4, remove_after: 600 };
const name = 'fleet';

/** A member that is not overloaded takes this long for one request. */
const usualServiceMs = 2;

/** Requests that wait in a member before the log, as in its APIs: clients take turns, and each request has a ticket. */
class RequestQueue {
  serviceMs = usualServiceMs;
  readonly #world: SimulatedWorld;
  readonly #host: Host;
  /** Each returns whether it was served: a request whose client has given up takes no time. */
  readonly #waiting = new FairQueue<() => boolean>();
  #isBusy = false;

  constructor(world: SimulatedWorld, host: Host) {
    this.#world = world;
    this.#host = host;
  }

  get isEmpty(): boolean {
    return this.#waiting.isEmpty;
  }

  add(client: string, patienceMs: number, serve: () => void): void {
    const { backlog } = this.#host;
    const leave = backlog.enter(client);
    const untilMs = this.#world.nowMs + patienceMs;
    this.#waiting.push(client, () => {
      leave();
      const isWanted = this.#world.nowMs <= untilMs;
      if (isWanted) serve();
      else backlog.dropped();
      return isWanted;
    });
    if (!this.#isBusy) this.#serveNext();
  }

  #serveNext(): void {
    this.#isBusy = !this.#waiting.isEmpty;
    if (!this.#isBusy) return;
    this.#world.after(this.serviceMs, () => {
      while (this.#waiting.shift()?.() === false);
      this.#serveNext();
    });
  }
}

interface Instance {
  readonly id: string;
  readonly client: string;
  readonly host: Host;
  isAlive: boolean;
  /** Changes with its status. */
  revision: number | null;
}

/**
 * Heartbeats wait before the log, while consensus is well. No instance that keeps sending them may become unhealthy. The others
 * are found after an overload, and on time if only one client floods a member.
 */
export class OverloadRun {
  readonly counts = { queuedHeartbeats: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #queues: ReadonlyMap<Host, RequestQueue>;
  readonly #hosts: readonly Host[];
  readonly #fleet: Instance[] = [];
  /** Clients give up after this time, and the request is lost. */
  readonly #patienceMs: number;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000 };
    // Out of order, the hundreds of appends a second after an overload would be refused as often as in an endless exchange.
    const network = { ...scenario.network, reorders: false };
    this.#operated = new Hosts(world, random, { ...scenario, settings, network });
    this.#hosts = ['a', 'b', 'c'].map((id) => this.#operated.add(id));
    this.#queues = new Map(this.#hosts.map((host) => [host, new RequestQueue(world, host)]));
    this.#patienceMs = random.pick([2_000, Number.POSITIVE_INFINITY]);
  }

  async run(): Promise<void> {
    const ids = this.#hosts.map(({ id }) => id);
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, 'after the founding');
    const hasOneAddress = this.#random.chance(0.5);
    for (let i = 0; i < 30; i++) {
      this.#register(`instance-${i}`, hasOneAddress ? 'proxy' : `host-${i}`, this.#hosts[i % 3] as Host);
    }
    await this.#operated.pass(2);
    await this.#flood();
    await this.#overload();
    for (const instance of this.#fleet) instance.isAlive = false;
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  /** One client, with or without an instance, has more requests than a member can serve. It gives up on most. */
  async #flood(): Promise<void> {
    const host = this.#random.pick(this.#hosts);
    this.#world.trace(`one client floods ${host.id}`);
    if (this.#random.chance(0.5)) this.#register('flooder', 'flooder', host, false);
    this.#kill();
    for (let second = 0; second < ttl.unhealthy_after + 1; second++) {
      for (let i = 0; i < 1_000; i++) this.#queues.get(host)?.add('flooder', 2_000, () => {});
      await this.#operated.pass(1);
    }
    await this.#expectStatuses('while one client floods a member');
  }

  async #overload(): Promise<void> {
    const slow = this.#random.chance(0.5) ? this.#hosts : [this.#random.pick(this.#hosts)];
    const serviceMs = this.#random.pick([600, 1_500]);
    this.#world.trace(`${slow.map(({ id }) => id).join(' ')} need ${serviceMs} ms for each request`);
    for (const [host, queue] of this.#queues) if (slow.includes(host)) queue.serviceMs = serviceMs;
    this.#kill();
    await this.#operated.pass(this.#random.pick([8, 20]));
    const unaware = this.#hosts.find(({ member }) => !has(member?.cluster.alerts ?? [], 'lease-clock-slow'));
    for (const queue of this.#queues.values()) queue.serviceMs = usualServiceMs;
    await this.#operated.pass(5, () => [...this.#queues.values()].every(({ isEmpty }) => isEmpty));
    await this.#operated.pass(ttl.unhealthy_after + 3);
    await this.#expectStatuses('after an overload');
    if (unaware) this.#world.violate('overload-advice', `${unaware.id} did not say that the lease clock is slow`);
  }

  #kill(): void {
    this.#random.pick(this.#fleet.filter(({ isAlive }) => isAlive)).isAlive = false;
  }

  /** @param isChecked `false` for a client that delays its own heartbeats */
  #register(id: string, client: string, host: Host, isChecked = true): void {
    const instance: Instance = { id, client, host, isAlive: true, revision: null };
    if (isChecked) this.#fleet.push(instance);
    const registration = { name, id, version: '1.0.0', interfaces: { CLI: 'x' }, ttl };
    this.#operated.call(
      host,
      ({ registry }) => registry.register(registration),
      (_, { revision }) => {
        instance.revision = revision;
        this.#world.after(this.#random.between(0, 1_000), () => this.#beat(instance));
      },
    );
  }

  #beat(instance: Instance): void {
    const { id, client, host } = instance;
    if (!instance.isAlive || !host.member) return;
    this.counts.queuedHeartbeats++;
    this.#queues.get(host)?.add(client, this.#patienceMs, () => {
      host.process?.run(() => void host.member?.registry.heartbeat({ name, id }, { client }).catch(expectRefusal));
    });
    this.#world.after(ttl.heartbeat_interval * 1_000, () => this.#beat(instance));
  }

  async #expectStatuses(when: string): Promise<void> {
    let isRead = false;
    this.#operated.call(
      this.#random.pick(this.#hosts),
      async ({ registry }) => registry.getInstances(name, {}),
      (_, { value }) => {
        isRead = true;
        for (const { id, isAlive, revision } of this.#fleet) {
          const record = value.find((each) => each.id === id);
          if (isAlive && record?.revision !== revision) {
            this.#world.violate('false-expiry', `${id} sends heartbeats, and was unhealthy (${when})`);
          } else if (!isAlive && record?.status !== 'unhealthy') {
            this.#world.violate('late-expiry', `${id} sends no heartbeats, and is ${record?.status} ${when}`);
          }
        }
      },
    );
    await this.#operated.pass(5, () => isRead);
    if (!isRead) this.#world.violate('progress', `no member responds to a read ${when}`);
  }
}
