import { generationOf, isJoint, isVoter, learnerRoleOf } from '../../src/consensus/raft/membership.ts';
import type { Membership } from '../../src/consensus/raft/types.ts';
import { memberPath } from '../../src/consensus/storage/member-file.ts';
import { directoriesOf } from '../../src/member/membership/known-members.ts';
import { Disturbances } from './disturbances.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const everybody = [...founders, 'replica', 'standby'];
const actions = 16;
const losses = ['empty', 'damage', 'flip', 'mount'] as const;

/**
 * Three voters, a standby and a replica heal without an operator, while processes, network and disks fail. One member at a time
 * loses its data, and sometimes its old directory returns. The cluster keeps its size and all writes. In the end, a majority has
 * damaged data: nothing may happen to these files, and the cluster continues when they are repaired.
 */
export class HealingRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #faults: Disturbances;
  readonly #hosts: Host[];
  /** The member that lost its data, until all have stored that the cluster is whole again. */
  #lost: Host | null = null;
  #wholeAtIndex = Number.POSITIVE_INFINITY;
  /** A damaged file of each host, which has to stay on its disk. */
  readonly #remains = new Map<Host, Buffer>();
  readonly #checked = new WeakSet<Membership>();
  #isOver = false;
  #cluster: string | null = null;
  readonly #counts = { rejoined: 0, standbysVoting: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...scenario.settings, rejoins: true, replaceAfterMs: random.pick([1_000, 3_000, 6_000]) };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#faults = new Disturbances(world, random, this.#operated, (host) => !this.#isOver && this.#start(host));
    this.#hosts = everybody.map((id) => this.#operated.add(id));
  }

  get counts(): Readonly<Record<string, number>> {
    return this.#counts;
  }

  async run(): Promise<void> {
    await this.#heal('after the founding');
    for (let action = 0; action < actions && !this.#world.violation; action++) {
      const host = this.#random.pick(this.#hosts);
      if (this.#random.chance(0.35)) this.#loseData(this.#lost ?? host);
      else this.#faults.strike(host, this.#hosts);
      this.#operated.use(this.#hosts);
      await this.#pass(this.#random.pick([100, 1_000, 4_000]));
      this.#noticeRecovery();
    }
    this.#isOver = true;
    await this.#heal('after the faults');
    await this.#damageMajority();
    for (const host of this.#hosts) this.#operated.kill(host);
    for (const host of this.#remains.keys()) this.#checkRemains(host);
  }

  #pass(forMs: number): Promise<void> {
    // A membership and a campaign last for many events.
    return this.#world.runUntil(this.#world.nowMs + forMs, () => {
      if (this.#world.events % 16 === 0) this.#check();
    });
  }

  #start(host: Host): void {
    const { id } = host;
    if (id === 'standby' || id === 'replica') this.#operated.start(host, founders, true, id);
    else this.#operated.start(host, founders);
  }

  #loseData(host: Host, loss = this.#random.pick(losses)): void {
    this.#world.trace(`${host.id}: ${loss} the data directory`);
    this.#operated.kill(host);
    this.#checkRemains(host);
    this.#remains.delete(host);
    this.#lost = host;
    this.#wholeAtIndex = Number.POSITIVE_INFINITY;
    if (loss === 'flip') host.disk.flipBit();
    else if (loss === 'damage') this.#damage(host);
    else {
      // As if a disk was not mounted for a while. No directory is ever older than what it acknowledged.
      const earlier = loss === 'mount' ? host.shelf.pop() : undefined;
      const isIntact = host.disk.hasFounders;
      const before = host.disk.replace(earlier ?? new Map());
      if (isIntact) host.shelf.push(before);
    }
    this.#start(host);
  }

  #damage(host: Host): void {
    const damaged = Buffer.from(`damaged ${this.#random.hex(16)}`);
    host.disk.replace(new Map([...host.disk.copy(), [memberPath, damaged]]));
    this.#remains.set(host, damaged);
  }

  #checkRemains(host: Host): void {
    const damaged = this.#remains.get(host);
    if (!damaged || [...host.disk.copy().values()].some((bytes) => bytes.equals(damaged))) return;
    this.#world.violate('healing', `${host.id} deleted its damaged data`);
  }

  get #leader(): Host | undefined {
    return this.#hosts.find(({ member }) => member?.status().termOpened);
  }

  #hasItsPlace({ id, disk }: Host, membership: Membership): boolean {
    const { founders: stored = [], identity } = disk.member ?? {};
    return directoriesOf(stored, membership).some(
      (each) => each.id === id && each.incarnation === identity?.incarnation,
    );
  }

  #noticeRecovery(): void {
    const states = this.#hosts.map(({ member }) => member?.status());
    if (states.every((state) => state && state.appliedIndex > this.#wholeAtIndex)) this.#lost = null;
    const { membership, lastIndex = 0, appliedIndex } = this.#leader?.member?.status() ?? {};
    const isWhole =
      membership?.voters.length === founders.length &&
      !isJoint(membership) &&
      appliedIndex === lastIndex &&
      this.#hosts.every((host, i) => this.#hasItsPlace(host, membership) && states[i]?.appliedIndex === appliedIndex);
    if (isWhole) this.#wholeAtIndex = Math.min(this.#wholeAtIndex, lastIndex);
    else if (membership && this.#lost && !this.#hasItsPlace(this.#lost, membership))
      this.#wholeAtIndex = Number.POSITIVE_INFINITY;
  }

  #check(): void {
    for (const { id, member, disk } of this.#hosts) {
      if (!member) continue;
      const { membership, role, appliedIndex } = member.status();
      const generation = role === 'follower' ? null : generationOf(membership, id);
      if (generation !== null && isVoter(membership, id) && generation !== (disk.member?.generation ?? 0))
        this.#world.violate('healing', `${id} campaigns with the vote of another data directory`);
      if (appliedIndex === 0 || this.#checked.has(membership)) continue;
      this.#checked.add(membership);
      const { voters, learners, joined } = membership;
      const places = voters.length + learners.filter((each) => learnerRoleOf(membership, each) === 'returning').length;
      const returning = membership.learnersNext.filter((each) => learnerRoleOf(membership, each) === 'returning');
      if (places + returning.length !== founders.length || voters.includes('replica'))
        this.#world.violate('healing', `${id} has the members ${JSON.stringify(membership)}`);
      const generations = joined.reduce((sum, each) => sum + (each.generation ?? 0), 0);
      this.#counts.rejoined = Math.max(this.#counts.rejoined, generations);
      if (voters.includes('standby')) this.#counts.standbysVoting = 1;
    }
  }

  /** All faults end. Then all members serve, and three of them vote. */
  async #heal(when: string): Promise<void> {
    this.#faults.end(this.#hosts);
    const serving = new Set<Host>();
    const isHealed = () => this.#lost === null && serving.size === this.#hosts.length;
    for (let second = 0; second < 120 && !isHealed() && !this.#world.violation; second++) {
      const { membership } = this.#leader?.member?.status() ?? {};
      const { disk } = this.#lost ?? {};
      // The operator empties a directory that returned after it was replaced.
      if (this.#lost && membership && generationOf(membership, this.#lost.id) > (disk?.member?.generation ?? 0)) {
        if (disk?.hasFounders && second % 20 === 10) this.#loseData(this.#lost, 'empty');
      }
      for (const host of this.#hosts) {
        this.#start(host);
        if (!serving.has(host) || host === this.#leader) this.#write(host, () => serving.add(host));
      }
      // The leader writes its clock once a second. At that moment, the others are one entry behind.
      await this.#pass(this.#random.between(500, 1_500));
      this.#noticeRecovery();
    }
    for (const host of this.#hosts) this.#operated.read(host);
    await this.#pass(500);
    if (isHealed()) return;
    const silent = this.#hosts.filter((host) => !serving.has(host) || host === this.#lost).map(({ id }) => id);
    this.#world.violate('healing', `${silent.join(' ')} does not take part ${when}`);
  }

  #write(host: Host, acknowledged = () => {}): void {
    this.#operated.write(host, (cluster) => {
      this.#cluster ??= cluster;
      if (cluster !== this.#cluster) this.#world.violate('second-cluster', `${host.id} serves another cluster`);
      acknowledged();
    });
  }

  async #damageMajority(): Promise<void> {
    if (this.#world.violation) return;
    const damaged = this.#random.chance(0.5) ? this.#hosts : this.#hosts.filter(({ id }) => founders.includes(id));
    for (const host of damaged) this.#operated.kill(host);
    const intact = damaged.map(({ disk }) => disk.copy());
    for (const host of damaged) {
      this.#checkRemains(host);
      this.#damage(host);
      this.#start(host);
    }
    await this.#pass(5_000);
    for (const [i, host] of damaged.entries()) {
      this.#operated.kill(host);
      const files = host.disk.replace(intact[i] ?? new Map());
      if (files.get(memberPath)?.toString() !== this.#remains.get(host)?.toString())
        this.#world.violate('healing', `${host.id} set its data aside although the cluster had no majority`);
      this.#remains.delete(host);
    }
    await this.#heal('after its data was repaired');
  }
}
