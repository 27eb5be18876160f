/**
 * In the world `locks`, clients compete for native locks, Consul's locks and the leadership of services. No two clients
 * hold a lock at the same time by their own deadlines, no lease ends early, and claims are granted in order. Fencing
 * tokens only grow, even across a restore. When the faults end, every lock gets a new holder. The history checker
 * checks the reads, writes and deletions of keys, and the queues of locks.
 */

import { Disturbances } from './disturbances.ts';
import { type Host, Hosts } from './hosts.ts';
import { LockClients } from './locks/lock-clients.ts';
import { memberCalls } from './locks/member-calls.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const faults = 12;

/** In a calm cluster, every lock must get a new holder within this time. It includes the pause after a restore. */
const patienceSeconds = 90;

/**
 * Clients use keys, and compete for native locks, Consul's locks and the leadership of services. Meanwhile members fail,
 * and an operator may restore an old backup. `locks/tenures.ts` and the history checker check what the clients see.
 */
export class LocksRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #disturbances: Disturbances;
  readonly #clients: LockClients;
  readonly #endsWithRestore: boolean;
  #backup: Buffer | null = null;
  #restores = 0;
  #lifeSeconds = [2, 3, 6];

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#endsWithRestore = random.chance(0.5);
    const settings = { ...withLongTicks(scenario).settings, maxPendingWrites: 1_000 };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#hosts = ids.map((id) => this.#operated.add(id));
    this.#disturbances = new Disturbances(world, random, this.#operated, (host) => this.#operated.start(host, ids));
    this.#clients = new LockClients(
      {
        calls: memberCalls(world, random.fork('calls'), this.#hosts),
        random: random.fork('clients'),
        nowMs: () => world.nowMs,
        sleep: (ms) => new Promise((resolve) => world.after(ms, resolve)),
        violate: (check, message) => world.violate(check, message),
      },
      { lifeSeconds: () => this.#lifeSeconds, thinkMs: 200 },
    );
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#clients.counts, restoresUnderLocks: this.#restores };
  }

  async run(): Promise<void> {
    await this.#heal('after the founding');
    this.#clients.start();
    await this.#expectGrants('before any fault');
    for (const host of this.#hosts) this.#operated.backUp(host, (backup) => this.#keep(backup));
    await this.#operated.pass(10, () => this.#backup !== null);
    for (let fault = 0; fault < faults && !this.#world.violation; fault++) {
      this.#strike();
      await this.#operated.pass(this.#random.pick([0.5, 2, 5]));
    }
    await this.#heal('after the faults');
    await this.#expectGrants('after the faults');
    this.#clients.stopRecording();
    await this.#operated.pass(2);
    this.#clients.histories.check();
    if (this.#backup && this.#endsWithRestore) await this.#restore(this.#backup);
    void this.#clients.stop();
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #keep(backup: Buffer): void {
    this.#backup = backup;
  }

  /** Half of the faults hit the leader, because locks must survive elections. */
  #strike(): void {
    const random = this.#random;
    if (random.chance(0.3)) this.#operated.calm();
    const leader = this.#hosts.find(({ member }) => member?.status().role === 'leader');
    const host = leader && random.chance(0.5) ? leader : random.pick(this.#hosts);
    // A cold start raises the tokens by the wall clock. A later restore can exceed them only if that clock was not ahead.
    host.clock.wallOffsetMs = random.pick([0, 0, -3_600_000, this.#endsWithRestore ? 0 : 3_600_000]);
    if (random.chance(0.9)) {
      this.#disturbances.strike(host, this.#hosts);
      return;
    }
    for (const each of this.#hosts) this.#operated.kill(each);
    for (const each of this.#hosts) this.#operated.start(each, ids);
  }

  async #heal(when: string): Promise<void> {
    this.#disturbances.end(this.#hosts);
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, when);
  }

  async #expectGrants(when: string): Promise<void> {
    this.#clients.isCalm = true;
    const idle = this.#clients.watchGrants();
    await this.#operated.pass(patienceSeconds, () => idle().length === 0);
    if (idle().length > 0) this.#world.violate('lock-progress', `nobody gets ${idle().join(' or ')} ${when}`);
    this.#clients.isCalm = false;
  }

  /** The clients keep running, so some of them hold locks that the backup does not know. */
  async #restore(backup: Buffer): Promise<void> {
    // These leases outlast the restore, so only the pause after it keeps a second holder out.
    this.#lifeSeconds = [20];
    // The restarts that follow crashes must be over, or one of them could start a member in the middle of the restore.
    await this.#operated.pass(9);
    this.#clients.cutOffHolders(10_000);
    for (const host of this.#hosts) {
      this.#operated.kill(host);
      host.disk.replace(new Map());
      host.clock.wallOffsetMs = 0;
    }
    const host = this.#random.pick(this.#hosts);
    this.#operated.restore(host, backup, () => this.#restores++);
    await this.#operated.pass(5, () => this.#restores > 0);
    this.#operated.kill(host);
    this.#clients.tenures.excuseLosses();
    await this.#heal('after the restore');
    await this.#expectGrants('after the restore');
  }
}
