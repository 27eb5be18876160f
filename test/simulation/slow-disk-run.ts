import type { Member } from '../../src/member/member.ts';
import { RegistryError } from '../../src/shared/replicated/errors.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ttl = { heartbeat_interval: 1, unhealthy_after: 6, remove_after: 600 };
const hangingMs = 600_000;
const name = 'fleet';

interface Instance {
  readonly id: string;
  /** The member that gets its heartbeats. */
  readonly host: Host;
  isAlive: boolean;
  /** Changes with its status. */
  revision: number | null;
}

/**
 * The disk of a follower, of the leader or of every member is slow. No instance that keeps sending heartbeats may become
 * unhealthy. One slow disk may delay an expiry by one `unhealthy_after`, and only a leader that is slow alone hands over.
 */
export class SlowDiskRun {
  readonly counts = { heartbeatsBesideSlowDisk: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #fleet: Instance[] = [];
  /** The terms that have had a leader. A split vote uses up a term without any handover. */
  readonly #leaderships = new Set<number>();

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000, requestTimeoutMs: 5_000 };
    const network = { ...scenario.network, reorders: false };
    this.#operated = new Hosts(world, random, { ...scenario, settings, network });
    this.#hosts = ['a', 'b', 'c', 'd', 'e'].slice(0, random.pick([3, 3, 3, 5])).map((id) => this.#operated.add(id));
    this.#operated.afterEvent = () => this.#noteLeaders();
  }

  get #leader(): Host | undefined {
    return this.#hosts.find(({ member }) => member?.status().role === 'leader');
  }

  #noteLeaders(): void {
    for (const { member } of this.#hosts) {
      const status = member?.status();
      if (status?.role === 'leader') this.#leaderships.add(status.term);
    }
  }

  async run(): Promise<void> {
    const ids = this.#hosts.map(({ id }) => id);
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, 'after the founding');
    for (const host of this.#hosts)
      for (const id of ['first', 'second']) await this.#add(`${id}-${host.id}`, host, host);
    await this.#operated.pass(2);
    if (this.#random.chance(0.25)) await this.#slowAll();
    else await this.#slowOne((this.#random.chance(0.3) && this.#leader) || this.#random.pick(this.#hosts));
    for (const instance of this.#fleet) instance.isAlive = false;
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  async #slowOne(slow: Host): Promise<void> {
    const healthy = this.#random.pick(this.#hosts.filter((host) => host !== slow));
    const leads = slow === this.#leader;
    const leaderships = this.#leaderships.size + (leads ? 1 : 0);
    const latencyMs = this.#random.pick([700, 2_000, 3_000, leads ? 3_500 : 10_000, hangingMs]);
    this.#setLatency([slow], latencyMs);
    // A leader whose disk hangs stops the lease clock for `writeStallTicks`. It then follows in a term that it cannot store.
    if (latencyMs === hangingMs) await this.#operated.pass(10, () => this.#leader !== slow);
    await this.#expectExpiry(healthy, `after the disk of ${slow.id} became slow`);
    // The slow member stores these two leases long after their first heartbeats.
    await this.#add('new', slow, healthy);
    const replaced = this.#fleet.find(({ host, isAlive }) => host === slow && isAlive);
    if (replaced) await this.#register(replaced, healthy, '2.0.0');
    await this.#expectExpiry(healthy, `while the disk of ${slow.id} stays slow`);
    if (this.#leader === slow) this.#world.violate('slow-leader', `${slow.id} still leads with its slow disk`);
    this.#expectLeaderships(leaderships);
  }

  async #slowAll(): Promise<void> {
    const leaderships = this.#leaderships.size;
    this.#setLatency(this.#hosts, this.#random.pick([400, 1_500, 3_000]));
    // Even a transfer that fails stops all writes for a while.
    const isHandingOver = (): boolean => Boolean(this.#leader?.member?.status().transferTarget);
    await this.#operated.pass(20, isHandingOver);
    if (isHandingOver()) this.#world.violate('needless-election', 'the leader hands over although all disks are slow');
    this.#expectLeaderships(leaderships);
    this.#setLatency(this.#hosts, 2);
    await this.#operated.pass(4);
    await this.#expectExpiry(this.#random.pick(this.#hosts), 'after all disks were slow');
  }

  #setLatency(hosts: readonly Host[], maxLatencyMs: number): void {
    const minLatencyMs = maxLatencyMs * this.#random.pick([0.6, 1]);
    this.#world.trace(`a write takes ${minLatencyMs} to ${maxLatencyMs} ms at ${hosts.map(({ id }) => id).join(' ')}`);
    for (const { disk } of hosts) Object.assign(disk.condition, { minLatencyMs, maxLatencyMs });
  }

  #expectLeaderships(most: number): void {
    const { size } = this.#leaderships;
    if (size > most) this.#world.violate('needless-election', `there were ${size} leaderships instead of ${most}`);
  }

  async #add(id: string, host: Host, registrar: Host): Promise<void> {
    const instance: Instance = { id, host, isAlive: true, revision: null };
    this.#fleet.push(instance);
    await this.#register(instance, registrar, '1.0.0');
    this.#world.after(this.#random.between(0, 1_000), () => this.#beat(instance));
  }

  async #register(instance: Instance, registrar: Host, version: string): Promise<void> {
    const registration = { name, id: instance.id, version, interfaces: { CLI: 'x' }, ttl };
    const registered = await this.#call(registrar, ({ registry }) => registry.register(registration));
    instance.revision = registered?.revision ?? null;
  }

  /** Like a simple client, an instance waits for each response, and never tries another member. */
  #beat(instance: Instance): void {
    const { id, host, isAlive } = instance;
    if (!isAlive) return;
    this.counts.heartbeatsBesideSlowDisk++;
    const next = (): void => void this.#world.after(ttl.heartbeat_interval * 1_000, () => this.#beat(instance));
    const failed = (error: unknown): void => {
      if (error instanceof RegistryError && error.retryable) next();
      else this.#world.violate('client-error', `${host.id} rejects a heartbeat of ${id}: ${error}`);
    };
    host.process?.run(() => void host.member?.registry.heartbeat({ name, id }, { client: id }).then(next, failed));
  }

  /** Ends one instance, waits for twice its timeout, and compares the status of all instances with the truth. */
  async #expectExpiry(asked: Host, when: string): Promise<void> {
    this.#random.pick(this.#fleet.filter(({ isAlive }) => isAlive)).isAlive = false;
    await this.#operated.pass(2 * ttl.unhealthy_after);
    const listed = await this.#call(asked, async ({ registry }) => registry.getInstances(name, {}));
    for (const { id, isAlive, revision } of this.#fleet) {
      const record = listed?.value.find((each) => each.id === id);
      if (isAlive && record?.revision !== revision) {
        this.#world.violate('false-expiry', `${id} sends heartbeats, and was unhealthy ${when}`);
      } else if (!isAlive && record?.status !== 'unhealthy') {
        this.#world.violate('late-expiry', `${id} sends no heartbeats, and is ${record?.status} ${when}`);
      }
    }
  }

  async #call<Result>(host: Host, operation: (member: Member) => Promise<Result>): Promise<Result | undefined> {
    const results: Result[] = [];
    this.#operated.call(host, operation, (_, result) => results.push(result));
    await this.#operated.pass(5, () => results.length > 0);
    if (results.length === 0) this.#world.violate('progress', `${host.id} has a healthy disk, and does not respond`);
    return results[0];
  }
}
