import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const others = ['d', 'e', 'f', 'g', 'h', 'i', 'j'];
const actions = 24;
const mostMembers = 6;

/**
 * An operator who replaces one machine after another while members crash and the network loses messages. Requests are repeated,
 * impossible or come too early. A machine is switched off for ever as soon as its removal is confirmed. One machine has a data
 * directory from an earlier test, so it can never join. No write may be lost or reach another cluster, and in the end all members serve.
 */
export class MembershipRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #scenario: Scenario;
  readonly #operated: Hosts;
  /** Without those that were switched off. */
  readonly #hosts: Host[];
  readonly #unused = [...others];
  readonly #used: Host;
  #cluster: string | null = null;
  readonly #changes = { joined: 0, removed: 0, membershipWrites: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#scenario = scenario;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = founders.map((id) => this.#operated.add(id));
    this.#used = this.#operated.add('used');
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#changes, membershipWrites: this.#operated.counts.foundingWrites };
  }

  async run(): Promise<void> {
    this.#operated.start(this.#used, [this.#used.id]);
    for (const host of this.#hosts) this.#operated.start(host, founders);
    await this.#allServe('after the founding');
    this.#operated.kill(this.#used);
    for (let action = 0; action < actions && !this.#world.violation; action++) {
      this.#act();
      for (const host of this.#hosts) {
        if (this.#random.chance(0.5)) this.#write(host);
        else this.#operated.read(host);
      }
      await this.#operated.pass(this.#random.pick([0.5, 2, 6]));
    }
    this.#operated.calm();
    for (const host of this.#hosts) {
      // The only member in its --peers may be switched off.
      if (host.member?.status().term === 0) this.#operated.kill(host);
      this.#start(host, true);
    }
    await this.#allServe('after the machines were replaced');
    for (const host of [...this.#hosts, this.#used]) this.#operated.kill(host);
  }

  #write(host: Host, acknowledged = () => {}): void {
    this.#operated.write(host, (cluster) => {
      this.#cluster ??= cluster;
      if (cluster !== this.#cluster) this.#world.violate('second-cluster', `${host.id} serves another cluster`);
      acknowledged();
    });
  }

  /** @param namesAll otherwise `--peers` may name only one other member */
  #start(host: Host, namesAll = false): void {
    const all = [...this.#hosts, ...(this.#used.process ? [this.#used] : [])].map(({ id }) => id).sort();
    const isFounder = founders.includes(host.id);
    const one = this.#random.pick(all);
    const peers = namesAll || one === host.id ? all : [one, host.id].sort();
    // The last member has nobody to join, and its configuration would be rejected.
    this.#operated.start(host, isFounder ? founders : peers, !isFounder && peers.length > 1);
  }

  #act(): void {
    const host = this.#random.pick(this.#hosts);
    const other = this.#random.pick(this.#hosts);
    switch (
      this.#random.pick(['join', 'join', 'remove', 'remove', 'lead', 'crash', 'crash', 'lose', 'calm'] as const)
    ) {
      case 'join': {
        if (!this.#used.process) this.#operated.start(this.#used, this.#hosts.map(({ id }) => id).sort(), true);
        const id = this.#hosts.length < mostMembers ? this.#unused.shift() : undefined;
        if (id === undefined) return;
        const joining = this.#operated.add(id);
        this.#hosts.push(joining);
        this.#start(joining);
        this.#changes.joined++;
        return;
      }
      case 'remove':
        if (this.#hosts.length > 2) this.#remove(host, other);
        return;
      case 'lead':
        void host.member?.carryOut({ lead: other.id }).catch(expectRefusal);
        return;
      case 'crash':
        this.#operated.kill(host);
        this.#world.after(this.#random.around(this.#scenario.settings.electionTimeoutMs), () => this.#start(host));
        return;
      case 'lose':
        for (const { id } of this.#hosts) if (id !== host.id) this.#operated.network.link(host.id, id).loss = 0.5;
        return;
      case 'calm':
        this.#operated.calm();
        return;
    }
  }

  /** The machine is thrown away as soon as `asked` confirms that it may be. */
  #remove(removed: Host, asked: Host): void {
    const { process, member } = asked;
    if (!process || !member) return;
    process.run(() => {
      member.carryOut({ remove: removed.id }).then(() => {
        const position = this.#hosts.indexOf(removed);
        if (!process.isAlive || position < 0) return;
        this.#world.trace(`${removed.id} is switched off for ever`);
        this.#hosts.splice(position, 1);
        this.#operated.kill(removed);
        this.#changes.removed++;
      }, expectRefusal);
    });
  }

  /** All but those whose removal was not confirmed although they are removed. */
  async #allServe(when: string): Promise<void> {
    if (this.#world.violation) return;
    const serving = new Set<Host>();
    const isRemoved = ({ id }: Host) => {
      const leader = this.#hosts.find((host) => host.member?.status().role === 'leader')?.member;
      const { voters, joined } = leader?.status().membership ?? { voters: [id], joined: [] };
      // A member that waits in vain to join is not removed.
      return !voters.includes(id) && (founders.includes(id) || joined.some((each) => each.id === id));
    };
    const insist = (host: Host) => {
      if (serving.has(host) || !this.#hosts.includes(host)) return;
      this.#write(host, () => serving.add(host));
      this.#world.after(this.#scenario.settings.electionTimeoutMs, () => insist(host));
    };
    for (const host of this.#hosts) insist(host);
    const missing = () => this.#hosts.filter((host) => !serving.has(host));
    const silent = () => missing().filter((host) => serving.size === 0 || !isRemoved(host));
    // Removed members get a few timeouts to do harm. They never serve, so a longer wait shows nothing.
    for (let waited = 0; waited < 150 && missing().length > 0 && (waited < 10 || silent().length > 0); waited++) {
      await this.#operated.pass(1, () => missing().length === 0);
    }
    if (silent().length > 0) {
      this.#world.violate(
        'membership',
        `${silent()
          .map(({ id }) => id)
          .join(' ')} does not serve ${when}`,
      );
    }
  }
}
