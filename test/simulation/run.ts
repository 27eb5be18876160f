/**
 * The simulator injects these faults:
 * - network: delayed, lost, reordered and duplicated messages; full, one-way and partial partitions; slow links
 * - disk: loss of writes that were not synced; slow, hanging, failing and full disks; flipped bits; data directories
 *   that are emptied or replaced by an old copy
 * - process: a crash after any message or write; pauses; clocks that drift by 30 % or jump
 * - members: forged commands, false claims of data loss, messages from hosts that are not members
 * - operators: wrong `--peers`; members that are added, replaced, removed and upgraded; restored backups
 * - load: requests that queue before they reach the log, and a client that floods a member
 * - clients: several clients that compete for one instance, lost responses, retries, slow watchers, long polls, batches
 *
 * It checks these properties:
 * - Raft, after every step: each term has at most one leader, logs match, and a leader has all committed entries. Votes
 *   and acknowledgements are on disk before they are sent.
 * - The registry: each request takes effect once. Revisions (the numbers of changes) and lease ids (the numbers of
 *   registrations) only grow. No instance expires before its time without a heartbeat has run out.
 * - Every response, compared with the log: each read reports a revision, the number of a change, and must show the
 *   state directly after that change. A read that allows stale data reports the age of its data, and the data must not
 *   be older than that. A rejected write never takes effect.
 * - Traffic: neither the election of a new Raft leader nor a restart of all members changes which service instances get
 *   traffic. This holds for instances that send heartbeats, instances that have health checks, and instances that are
 *   copied from another system.
 * - Watches: every matching change arrives once and in order.
 * - Overload: no running instance expires while its heartbeats wait in a queue, and an instance that has died still
 *   expires on time while one client floods a member with requests.
 * - Recovery: when the simulator stops injecting faults, all members reach the same state. The cluster must serve
 *   requests again within a bounded time, as soon as any majority of its members can reach each other.
 *
 * Some scenarios of the simulator check further properties of one feature: health checks, locks, sources (instances
 * copied from another system), regions, host agents, readiness, mass restarts, or drains (taking an instance out of traffic). Each of these
 * scenarios has a file, such as `test/simulation/locks-run.ts`, whose opening comment lists the properties.
 */
import type { RegistryInput, RegistryOutput } from '../linearizability/models/registry-operations.ts';
import type { HistoryRecorder } from '../linearizability/recorder.ts';
import { AgentsRun } from './agents-run.ts';
import { ClientNetwork } from './calls.ts';
import { CatchUp } from './catch-up.ts';
import { ChecksRun } from './checks-run.ts';
import { Clients, probeName } from './clients.ts';
import { type Machine, SimulatedCluster } from './cluster.ts';
import { DrainsRun } from './drains-run.ts';
import { Faults } from './faults.ts';
import { FleetRun } from './fleet-run.ts';
import { FoundingRun } from './founding-run.ts';
import { HangingDiskRun } from './hanging-disk-run.ts';
import { HealingRun } from './healing-run.ts';
import { SimulatedHistory } from './history.ts';
import { Holders } from './holders.ts';
import { Ledger } from './ledger.ts';
import { LevelsRun } from './levels-run.ts';
import { LocksRun } from './locks-run.ts';
import { MassRestartRun } from './mass-restart-run.ts';
import { MembershipRun } from './membership-run.ts';
import { OldCopyRun } from './old-copy-run.ts';
import { OverloadRun } from './overload-run.ts';
import { SimulatedRandom } from './random.ts';
import { ReadinessRun } from './readiness-run.ts';
import { RegionsRun } from './regions-run.ts';
import { RestoringRun } from './restoring-run.ts';
import { type FaultKind, hasSteadyLeaders, type Overrides, type Scenario, scenarioOf } from './scenario.ts';
import { SlowDiskRun } from './slow-disk-run.ts';
import { SlowLinkRun } from './slow-link-run.ts';
import { SourcesRun } from './sources-run.ts';
import { TokensRun } from './tokens-run.ts';
import { Watchers } from './watchers.ts';
import { SimulatedWorld, type TraceSink, type Violation } from './world.ts';

export interface RunResult {
  readonly seed: number;
  readonly violation: Violation | null;
  readonly traceHash: string;
  readonly virtualMs: number;
  readonly counts: Readonly<Record<string, number>>;
  /** `null` unless it was asked for. */
  readonly history: HistoryRecorder<RegistryInput, RegistryOutput> | null;
}

/** Changes nothing in a run. */
export interface Observation {
  readonly sink?: TraceSink | null;
  /** Whether the result has the history of what clients did. */
  readonly records?: boolean;
}

const operatorRuns = {
  founding: FoundingRun,
  membership: MembershipRun,
  levels: LevelsRun,
  tokens: TokensRun,
  restoring: RestoringRun,
  'old-copy': OldCopyRun,
  'hanging-disk': HangingDiskRun,
  'slow-disk': SlowDiskRun,
  readiness: ReadinessRun,
  'slow-link': SlowLinkRun,
  healing: HealingRun,
  overload: OverloadRun,
  checks: ChecksRun,
  locks: LocksRun,
  sources: SourcesRun,
  regions: RegionsRun,
  agents: AgentsRun,
  fleet: FleetRun,
  drains: DrainsRun,
  'mass-restart': MassRestartRun,
} as const;

/** Below these a run has shown nothing, and fails. */
const minTraffic = { acknowledgedWrites: 5, reads: 3, faults: 1 } as const;

/** The phase with faults ends after this many events: one busy world must not cost as much as fifty others. */
const maxEvents = 10_000;

/** Time for a healed majority to elect a leader and to answer, beside what the scenario's own timeouts take. */
const progressSlackMs = 10_000;

/** One world from its beginning to its verdict. Equal seeds and overrides give equal results. */
export async function simulate(
  seed: number,
  overrides: Overrides = {},
  { sink = null, records = false }: Observation = {},
): Promise<RunResult> {
  return new Run(seed, scenarioOf(seed, overrides), sink, records).result();
}

class Run {
  readonly #seed: number;
  readonly #scenario: Scenario;
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #cluster: SimulatedCluster;
  readonly #network: ClientNetwork;
  readonly #ledger: Ledger;
  readonly #history: SimulatedHistory | null;
  readonly #clients: Clients;
  readonly #watchers: Watchers;
  readonly #holders: Holders;
  readonly #faults: Faults;
  readonly #operatorCounts = new Map<string, number>();
  /** Events that do not count for `maxEvents`. */
  #uncountedEvents = 0;

  constructor(seed: number, scenario: Scenario, sink: TraceSink | null, records: boolean) {
    this.#seed = seed;
    this.#scenario = scenario;
    const random = new SimulatedRandom(`world ${seed}`);
    this.#random = random.fork('run');
    this.#world = new SimulatedWorld(sink);
    this.#cluster = new SimulatedCluster(this.#world, random, scenario);
    this.#ledger = new Ledger(this.#world, this.#cluster.journal, scenario.minRate);
    this.#network = new ClientNetwork(this.#world, this.#cluster, random.fork('calls'), {
      timeoutMs: scenario.callTimeoutMs,
      lostAnswers: scenario.lostAnswers,
    });
    this.#history = records ? new SimulatedHistory(() => this.#world.nowMs) : null;
    this.#clients = new Clients(
      this.#world,
      this.#network,
      this.#ledger,
      random.fork('clients'),
      scenario,
      this.#history,
    );
    this.#watchers = new Watchers(this.#world, this.#cluster, this.#network, random.fork('watchers'), scenario);
    this.#holders = new Holders(
      this.#world,
      this.#cluster,
      this.#network,
      this.#ledger,
      random.fork('holders'),
      scenario,
    );
    this.#faults = new Faults(this.#world, this.#cluster, random.fork('faults'), scenario);
  }

  async result(): Promise<RunResult> {
    for (const kind of this.#scenario.worlds) {
      if (this.#world.violation) break;
      if (kind === 'faults' || kind === 'catch-up') {
        await this.#runFaults();
        continue;
      }
      const before = this.#world.events;
      const run = new operatorRuns[kind](this.#world, new SimulatedRandom(`${kind} ${this.#seed}`), this.#scenario);
      await run.run();
      for (const [name, count] of Object.entries(run.counts)) this.#operatorCounts.set(name, count);
      if (kind !== 'founding') this.#uncountedEvents += this.#world.events - before;
    }
    return this.#verdict();
  }

  async #runFaults(): Promise<void> {
    const { ids, faults, settings } = this.#scenario;
    this.#world.trace(`seed ${this.#seed}: ${ids.length} members, faults: ${faults.join(', ')}`);
    this.#world.remark(JSON.stringify({ ...this.#scenario, settings }));
    for (const machine of this.#cluster.machines) this.#cluster.start(machine);
    this.#clients.begin();
    this.#watchers.begin();
    this.#holders.begin();
    await this.#pass(4 * settings.electionTimeoutMs);
    this.#faults.begin();
    await this.#pass(this.#scenario.durationMs, () => {
      return this.#world.events - this.#uncountedEvents >= maxEvents && this.#faults.total >= minTraffic.faults;
    });
    this.#faults.end();
    const majority = this.#random.shuffled(this.#cluster.machines).slice(0, this.#cluster.quorum);
    await this.#healMajority(majority);
    await this.#healAll(majority);
    this.#checkTraffic();
  }

  #verdict(): RunResult {
    return {
      seed: this.#seed,
      violation: this.#world.violation,
      traceHash: this.#world.traceHash,
      virtualMs: this.#world.nowMs,
      counts: this.#counts(),
      history: this.#history?.recorder ?? null,
    };
  }

  #pass(forMs: number, isDone?: () => boolean): Promise<void> {
    return this.#world.runUntil(this.#world.nowMs + forMs, () => this.#cluster.afterEvent(), isDone);
  }

  /** A majority that can talk must serve again within a bound, whatever the others do. */
  async #healMajority(majority: readonly Machine[]): Promise<void> {
    if (this.#world.violation) return;
    const outsiders = this.#cluster.machines.filter((machine) => !majority.includes(machine));
    this.#world.trace(`a majority heals: ${majority.map(({ id }) => id).join(' ')}`);
    this.#network.isCalm = true;
    this.#cluster.isCalm = true;
    this.#faults.heal(majority);
    this.#faults.strand(outsiders, majority);
    await this.#expectProgress('majority-progress', majority);
    await this.#expectStableLeader(majority);
  }

  /** Nothing more happens to the majority, so its leader stays, whatever the others try (disruptive server). */
  async #expectStableLeader(majority: readonly Machine[]): Promise<void> {
    const check = this.#watchLeaderOf(majority);
    if (!check) return;
    await this.#pass((3 * this.#scenario.settings.electionTimeoutMs) / this.#scenario.minRate);
    check();
  }

  /**
   * Where these members have a leader among them that none of the others outbids, nobody has a reason to unseat it, not even
   * who comes back. The returned function looks whether anybody did; `null` when there is nothing to look for.
   */
  #watchLeaderOf(majority: readonly Machine[]): (() => void) | null {
    if (!hasSteadyLeaders(this.#scenario)) return null;
    const leader = majority.find((machine) => this.#cluster.takesItselfForLeader(machine));
    const term = leader?.member?.status().term ?? 0;
    const isSettled = majority.every(({ member, stopping }) => {
      return member && !stopping && member.status().leaderId === leader?.id;
    });
    const isOutbid = this.#cluster.machines.some(({ id }) => this.#cluster.consensus.greatestTermOf(id) > term);
    if (this.#world.violation || !leader || !isSettled || isOutbid) return null;
    return () => {
      const terms = majority.map(({ member }) => member?.status().term ?? 0);
      if (this.#world.violation || terms.every((each) => each === term)) return;
      this.#world.violate(
        'stable-leader',
        `${leader.id} led term ${term}, nothing happened to its majority, and their terms are ${terms.join(' ')}: ${this.#describeMembers()}`,
      );
    };
  }

  async #healAll(majority: readonly Machine[]): Promise<void> {
    if (this.#world.violation) return;
    this.#world.trace('everything heals');
    const checkLeader = this.#watchLeaderOf(majority);
    this.#faults.heal(this.#cluster.machines);
    await this.#expectProgress('progress', this.#cluster.machines);
    checkLeader?.();
    if (this.#scenario.hasSlowSnapshots) {
      await new CatchUp(this.#world, this.#cluster, this.#clients, (forMs, isDone) =>
        this.#pass(forMs, isDone),
      ).check();
      await this.#expectProgress('progress', this.#cluster.machines);
    }
    this.#clients.end();
    await this.#expectEmpty();
    await this.#expectEqual();
    await this.#expectWatchersLevel();
    this.#ledger.checkCertainFailures(this.#clients.targets);
  }

  get #progressMs(): number {
    const { electionTimeoutMs, requestTimeoutMs, leaderWaitMs } = this.#scenario.settings;
    const { callTimeoutMs, minRate } = this.#scenario;
    // A leader whose disk hangs steps down after eight election timeouts; a member's restart takes a moment.
    return (20 * electionTimeoutMs + requestTimeoutMs + leaderWaitMs) / minRate + 2 * callTimeoutMs + progressSlackMs;
  }

  /** Each of these members must take a write and answer a read. */
  async #expectProgress(check: string, machines: readonly Machine[]): Promise<void> {
    const waiting = new Set(machines.map(({ id }) => id));
    const boundMs = this.#progressMs;
    for (const machine of machines) {
      this.#insist(machine).then(() => waiting.delete(machine.id));
    }
    await this.#pass(boundMs, () => waiting.size === 0);
    if (waiting.size > 0 && !this.#world.violation) {
      this.#world.violate(
        check,
        `${[...waiting].join(' and ')} did not serve within ${Math.round(boundMs)} ms: ${this.#describeMembers()}`,
      );
    }
  }

  async #insist(machine: Machine): Promise<void> {
    const target = { name: probeName, id: `probe-${machine.id}` };
    // While a quota is reached, a new instance is rejected. Deregistering needs an entry in the log, too.
    const hasQuota = this.#scenario.settings.maxInstances < 1_000;
    const deregisters = async () => hasQuota && (await this.#clients.deregister(target, machine)) === 'gone';
    while (!(await this.#clients.register(target, machine)) && !(await deregisters())) await this.#wait(100);
    while (!(await this.#clients.read(probeName, false, machine))) await this.#wait(100);
    this.#world.trace(`${machine.id} serves`);
  }

  #wait(forMs: number): Promise<void> {
    return new Promise((resolve) => this.#world.after(forMs, resolve));
  }

  /** Nobody reports any more, so every lease runs out (leases across leader change). */
  async #expectEmpty(): Promise<void> {
    if (this.#world.violation) return;
    const { ttlPolicy, requestTimeoutMs } = this.#scenario.settings;
    const { callTimeoutMs, minRate } = this.#scenario;
    // What is under way may still come; then a lease is checked up to a second late, twice, and its expiry is an entry.
    const boundMs =
      Math.max(requestTimeoutMs, callTimeoutMs) + 3_000 + (ttlPolicy.removeAfterSeconds * 1_000 + 5_000) / minRate;
    const listed = () => this.#cluster.journal.state.catalog.counts().total;
    await this.#pass(boundMs, () => listed() === 0 && this.#network.underWay === 0);
    if (listed() > 0 && !this.#world.violation) {
      this.#world.violate(
        'expiry',
        `${listed()} instances are listed ${Math.round(boundMs)} ms after the last client left`,
      );
    }
  }

  async #expectEqual(): Promise<void> {
    if (this.#world.violation) return;
    const isUpToDate = () => {
      const applied = this.#cluster.machines.map(({ member }) => member?.status().appliedIndex ?? -1);
      return applied.every((index) => index === this.#cluster.consensus.committedIndex);
    };
    await this.#pass(5_000, isUpToDate);
    if (this.#world.violation) return;
    if (!isUpToDate()) {
      this.#world.violate('convergence', `the members do not become level: ${this.#describeMembers()}`);
      return;
    }
    const hashes = new Set<string | null>();
    const indexes = new Set<number>();
    let answers = 0;
    for (const { member } of this.#cluster.machines) {
      member?.cluster.status({ stateHash: true }).then(({ state }) => {
        answers++;
        hashes.add(state.hash);
        indexes.add(state.applied_index);
        hashes.add(this.#cluster.journal.hashAt(state.applied_index));
      });
    }
    // A member makes its hash bit by bit.
    await this.#pass(5_000, () => answers === this.#cluster.machines.length);
    if (this.#world.violation) return;
    if (hashes.size !== indexes.size || answers < this.#cluster.machines.length) {
      this.#world.violate(
        'state-hash',
        `${answers} members tell of ${indexes.size} indexes, and there are ${hashes.size} hashes`,
      );
    }
  }

  /** Whoever watches or waits has heard of everything, down to the last lease that ran out, and leaves nothing behind. */
  async #expectWatchersLevel(): Promise<void> {
    if (this.#world.violation) return;
    await this.#pass(this.#progressMs, () => this.#watchers.areLevel && this.#holders.areLevel);
    if (this.#world.violation) return;
    if (!this.#holders.areLevel) {
      this.#world.violate(
        'hold-progress',
        `a held read is not answered, and ${this.#cluster.journal.state.position.revision} is reached: ${this.#holders.describe()}`,
      );
      return;
    }
    if (!this.#watchers.areLevel) {
      this.#world.violate(
        'watch-progress',
        `nothing more comes to a watcher, and ${this.#cluster.journal.state.position.revision} is reached: ${this.#watchers.describe()}`,
      );
      return;
    }
    this.#watchers.end();
    this.#holders.end();
    const watched = () => this.#cluster.machines.reduce((sum, { member }) => sum + (member?.watchers ?? 0), 0);
    await this.#pass(1_000, () => watched() === 0);
    if (watched() > 0) this.#world.violate('watch-leak', `${watched()} watches go on after their clients left`);
  }

  #checkTraffic(): void {
    if (this.#world.violation) return;
    const { acknowledgedWrites, counts } = this.#ledger;
    const { total: faults } = this.#faults;
    const isThin =
      acknowledgedWrites < minTraffic.acknowledgedWrites ||
      counts.reads < minTraffic.reads ||
      faults < minTraffic.faults;
    if (isThin) {
      this.#world.violate(
        'too-thin',
        `${acknowledgedWrites} acknowledged writes, ${counts.reads} reads, ${faults} faults`,
      );
    }
  }

  #describeMembers(): string {
    return this.#cluster.machines
      .map(({ id, member, process, wiped }) => {
        const status = member?.status();
        if (!status) return `${id} ${process ? 'starts' : 'is down'}${wiped ? ' (wiped)' : ''}`;
        const { role, term, leaderId, commitIndex, appliedIndex, lastIndex } = status;
        return `${id} ${role} of term ${term} under ${leaderId}, log ${lastIndex}, committed ${commitIndex}, applied ${appliedIndex}`;
      })
      .join('; ');
  }

  #counts(): Record<string, number> {
    const { counts, consensus, registry, network } = this.#cluster;
    const faults: Partial<Record<FaultKind, number>> = Object.fromEntries(this.#faults.counts);
    return {
      events: this.#world.events,
      entries: consensus.committedIndex,
      terms: consensus.terms,
      ...counts,
      coldStarts: registry.coldStarts,
      expiries: registry.expiries,
      messages: network.counts.sent,
      ...Object.fromEntries(this.#operatorCounts),
      ...this.#ledger.counts,
      ...this.#watchers.counts,
      ...this.#holders.counts,
      silences: this.#network.counts.silences,
      ...Object.fromEntries(Object.entries(faults).map(([kind, count]) => [`fault ${kind}`, count])),
    };
  }
}
