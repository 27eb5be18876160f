import { isJoint, isMember, memberIds } from '../../src/consensus/raft/membership.ts';
import type { Membership, NodeId, RaftStatus } from '../../src/consensus/raft/types.ts';
import { directoriesOf } from '../../src/member/membership/known-members.ts';
import { memberRoleOf, uselessReplacement, votesSoon } from '../../src/member/membership/membership-keeper.ts';
import { Disturbances } from './disturbances.ts';
import { expectRefusal, type Host, Hosts } from './hosts.ts';
import { type Invited, MembershipChecks } from './membership-checks.ts';
import type { SimulatedProcess } from './process.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const rounds = 3;
const actionsInRound = 8;
const maxMachines = 7;
const maxVoters = 5;
const actions = ['join', 'join', 'replace', 'replace', 'remove', 'remove', 'lead', 'fail', 'fail', 'fail'] as const;

/**
 * An operator who adds, replaces and removes members of all roles while processes, network and disks fail. Requests are repeated,
 * impossible or come too early, and joint changes are interrupted. A machine is switched off for ever as soon as its removal is
 * confirmed. One machine has a data directory from an earlier test, so it can never join. A round can begin with the loss of a
 * machine or a disk. No write may be lost or reach another cluster. After each round, all changes complete and all members serve.
 */
export class MembershipRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #faults: Disturbances;
  readonly #checks: MembershipChecks;
  readonly #electionTimeoutMs: number;
  /** The list omits the hosts that were switched off. */
  #hosts: Host[];
  readonly #unused = [...'defghijklmnopqrstuvwxyz'];
  readonly #used: Host;
  /** Machines that were lost while they were members. */
  readonly #dead: NodeId[] = [];
  /** This maps each new member to the end of its log when it saw that the old member had left. */
  readonly #replacedAtIndex = new Map<NodeId, number>();
  /** The latest that a leader had. */
  #membership: Membership | null = null;
  #isCalm = true;
  /** The processes that work on a removal. */
  readonly #removals = new Set<{ readonly process: SimulatedProcess }>();
  #cluster: string | null = null;
  readonly #changes = { joined: 0, removed: 0, replaced: 0, interrupted: 0, lostMachines: 0, lostDisks: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const settings = { ...scenario.settings, rejoins: true, replaceAfterMs: random.pick([1_000, 3_000, 60_000]) };
    this.#electionTimeoutMs = settings.electionTimeoutMs;
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#faults = new Disturbances(world, random, this.#operated, (host) => this.#start(host));
    this.#checks = new MembershipChecks(world);
    this.#hosts = founders.map((id) => this.#operated.add(id));
    this.#used = this.#operated.add('used');
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#changes, membershipWrites: this.#operated.counts.foundingWrites };
  }

  async run(): Promise<void> {
    this.#operated.start(this.#used, [this.#used.id]);
    await this.#settle('after the founding');
    for (let round = 1; round <= rounds && !this.#world.violation; round++) {
      this.#operated.kill(this.#used);
      this.#isCalm = false;
      await this.#loseSomething();
      for (let action = 0; action < actionsInRound && !this.#world.violation; action++) {
        this.#act();
        this.#operated.use(this.#hosts);
        await this.#pass(this.#random.pick([0.5, 2, 6]) * this.#electionTimeoutMs);
      }
      await this.#settle(`after round ${round} of changes`);
    }
    for (const host of [...this.#hosts, this.#used]) this.#operated.kill(host);
    this.#hosts = [];
  }

  #pass(forMs: number): Promise<void> {
    return this.#world.runUntil(this.#world.nowMs + forMs, () => {
      // A status is expensive.
      if (this.#world.events % 8 === 0) for (const host of this.#hosts) this.#observe(host);
    });
  }

  #observe(host: Host): void {
    const { member } = host;
    if (!member) return;
    const status = member.status();
    const isChanged = this.#checks.observe(member, status);
    if (status.termOpened) this.#membership = status.membership;
    this.#endReplacement(status);
    if (!isChanged || this.#isCalm || !isJoint(status.membership) || !this.#random.chance(0.15)) return;
    this.#world.trace(`${host.id} fails during a joint change`);
    this.#changes.interrupted++;
    this.#faults.strike(host, this.#hosts);
  }

  /** The old machine is thrown away when `join` would print that it has left. */
  #endReplacement({ id, membership, lastIndex, appliedIndex }: RaftStatus): void {
    const old = this.#checks.invited.get(id)?.replaces;
    if (!old || !isMember(membership, id) || isMember(membership, old)) return;
    if (isJoint(membership) || votesSoon(membership, id)) return;
    const atIndex = this.#replacedAtIndex.get(id) ?? lastIndex;
    this.#replacedAtIndex.set(id, atIndex);
    if (appliedIndex > atIndex && this.#switchOff(old)) this.#changes.replaced++;
  }

  #switchOff(id: NodeId): boolean {
    const host = this.#hosts.find((each) => each.id === id);
    if (!host) return false;
    this.#world.trace(`${id} is switched off for ever`);
    this.#hosts = this.#hosts.filter((each) => each !== host);
    this.#operated.kill(host);
    return true;
  }

  #write(host: Host, acknowledged: () => void): void {
    this.#operated.write(host, (cluster) => {
      this.#cluster ??= cluster;
      if (cluster !== this.#cluster) this.#world.violate('second-cluster', `${host.id} serves another cluster`);
      acknowledged();
    });
  }

  /** During faults, `--peers` may name only one other member. */
  #start(host: Host): void {
    if (!this.#hosts.includes(host)) return;
    const { role, replaces } = this.#checks.invited.get(host.id) ?? {};
    const all = [...this.#hosts, ...(this.#used.process ? [this.#used] : [])].map(({ id }) => id).sort();
    const isFounder = !role && (this.#cluster === null || host.disk.hasFounders);
    const one = this.#random.pick(all);
    const peers = this.#isCalm || one === host.id ? all : [one, host.id].sort();
    // With --join, a founder stores its address in the log.
    const hasMoved = host.id === 'c' && this.#cluster !== null;
    // The last member has nobody to join, and its configuration would be rejected.
    const joins = isFounder ? hasMoved : peers.length > 1;
    this.#operated.start(host, isFounder ? founders : peers, joins, role, replaces);
  }

  /** Only at the beginning of a round, when the cluster tolerates it. */
  async #loseSomething(): Promise<void> {
    if ((this.#membership?.voters.length ?? 0) < 3 || this.#random.chance(0.3)) return;
    const host = this.#pickVictim();
    if (this.#random.chance(0.5)) {
      this.#changes.lostMachines++;
      this.#switchOff(host.id);
      this.#dead.push(host.id);
      this.#replace(host.id);
    } else {
      this.#world.trace(`${host.id} loses its data directory`);
      this.#changes.lostDisks++;
      this.#operated.kill(host);
      host.disk.replace(new Map());
      this.#start(host);
    }
    // Until the leader notices the loss, it would remove a member that the cluster needs.
    await this.#pass(2 * this.#electionTimeoutMs);
  }

  get #leader(): Host | undefined {
    return this.#hosts.find(({ member }) => member?.status().termOpened);
  }

  #pickVictim(): Host {
    return (this.#random.chance(0.4) ? this.#leader : undefined) ?? this.#random.pick(this.#hosts);
  }

  #act(): void {
    const asked = this.#random.pick(this.#hosts);
    const { id } = this.#pickVictim();
    switch (this.#random.pick(actions)) {
      case 'join': {
        if (!this.#used.process) this.#operated.start(this.#used, this.#hosts.map(({ id }) => id).sort(), true);
        const role = this.#random.pick(['voter', 'voter', 'voter', 'standby', 'replica'] as const);
        const voters = this.#hosts.filter((host) => (this.#checks.invited.get(host.id)?.role ?? 'voter') === 'voter');
        if (role !== 'voter' || voters.length < maxVoters) this.#invite({ role });
        return;
      }
      case 'replace':
        this.#replace(id);
        if (this.#random.chance(0.2)) this.#replace(id);
        return;
      case 'remove':
        if (this.#hosts.length > 2) this.#remove(this.#random.pick([id, id, id, ...this.#dead]), asked);
        return;
      case 'lead':
        asked.process?.run(() => void asked.member?.transferLeader(id).catch(expectRefusal));
        return;
      case 'fail':
        this.#faults.strike(this.#pickVictim(), this.#hosts);
        return;
    }
  }

  #replace(old: NodeId): void {
    const membership = this.#membership;
    if (membership && isMember(membership, old)) this.#invite({ role: memberRoleOf(membership, old), replaces: old });
  }

  #invite(invited: Invited): void {
    const id = this.#hosts.length < maxMachines ? this.#unused.shift() : undefined;
    if (id === undefined) return;
    this.#world.trace(`${id} is invited: ${JSON.stringify(invited)}`);
    this.#checks.invited.set(id, invited);
    const host = this.#operated.add(id);
    this.#hosts.push(host);
    this.#start(host);
    this.#changes.joined++;
  }

  /** The machine is thrown away as soon as the asked member confirms that it may be. */
  #remove(id: NodeId, { process, member }: Host): void {
    if (!process || !member) return;
    this.#world.trace(`the operator removes ${id}`);
    this.#checks.mayBeRemoved.add(id);
    const removal = { process };
    this.#removals.add(removal);
    process.run(() => {
      member
        .removeMember(id)
        .then(() => {
          if (process.isAlive && this.#switchOff(id)) this.#changes.removed++;
        }, expectRefusal)
        .finally(() => this.#removals.delete(removal));
    });
  }

  /** All faults end. Then all changes complete, and all members serve. */
  async #settle(when: string): Promise<void> {
    if (this.#world.violation) return;
    this.#isCalm = true;
    this.#faults.end(this.#hosts);
    // The only member in its --peers may be switched off.
    for (const host of this.#hosts) if (host.member?.status().term === 0) this.#operated.kill(host);
    let serving = new Set<Host>();
    let problem: string | null = null;
    const untilMs = this.#world.nowMs + 60_000 + 100 * this.#electionTimeoutMs;
    while (this.#world.nowMs < untilMs && !this.#world.violation) {
      const before = this.#membership;
      const acknowledging = serving;
      for (const host of this.#hosts) {
        this.#start(host);
        if (!serving.has(host)) this.#write(host, () => acknowledging.add(host));
      }
      await this.#pass(Math.max(500, this.#electionTimeoutMs));
      // Writes after the last change show that all members have stored it.
      if (before !== this.#membership) serving = new Set();
      problem = this.#unfinished(serving);
      if (problem === null) break;
    }
    if (problem !== null) this.#world.violate('membership', `${problem} ${when}: ${JSON.stringify(this.#membership)}`);
    // Their removal was not confirmed. They have had time to do harm.
    for (const { id } of this.#hosts) if (this.#membership && !isMember(this.#membership, id)) this.#switchOff(id);
    await this.#operated.expectToRead(this.#hosts);
  }

  /** Also removes lost machines that nobody is going to replace. */
  #unfinished(serving: ReadonlySet<Host>): string | null {
    const leader = this.#leader;
    const membership = this.#membership;
    if (!leader?.member || !membership) return 'nobody leads';
    const isComing = (id: NodeId) => !leader.member?.hasHad(id) && this.#hosts.some((host) => host.id === id);
    const replacing = [...this.#checks.invited].flatMap(([id, { role, replaces = '' }]) => {
      // A member without a vote never takes the place of a voter.
      const canReplace = role === 'voter' || memberRoleOf(membership, replaces) !== 'voter';
      return (isComing(id) || isMember(membership, id)) && isMember(membership, replaces) && canReplace ? replaces : [];
    });
    const dead = this.#dead.filter((id) => isMember(membership, id));
    for (const id of dead) if (!replacing.includes(id)) this.#remove(id, leader);
    // As the status advises for the second replacement of a member.
    const invitations = { replacedBy: (id: NodeId) => this.#checks.invited.get(id)?.replaces ?? '' };
    const founders = leader.disk.member?.founders ?? [];
    for (const id of membership.learners) {
      if (uselessReplacement(id, membership, founders, invitations)) this.#remove(id, leader);
    }
    if (replacing.length > 0) return `${replacing.join(' ')} is not replaced`;
    if (dead.length > 0) return `${dead.join(' ')} is not removed`;
    if (isJoint(membership) || memberIds(membership).some((id) => votesSoon(membership, id)))
      return 'a change is not complete';
    const directories = directoriesOf(founders, membership);
    const hasPlace = ({ id, disk }: Host) =>
      directories.some((each) => each.id === id && each.incarnation === disk.member?.identity.incarnation);
    const silent = this.#hosts.find(
      (host) => isComing(host.id) || (isMember(membership, host.id) && !(serving.has(host) && hasPlace(host))),
    );
    if (silent) return `${silent.id} does not serve`;
    return [...this.#removals].some(({ process }) => process.isAlive) ? 'a removal is in progress' : null;
  }
}
