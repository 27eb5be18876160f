import type { Member } from '../../../src/member/member.ts';
import type { Probes } from '../../../src/shared/model/checks/probes.ts';
import { type Host, Hosts } from '../hosts.ts';
import type { SimulatedRandom } from '../random.ts';
import { type Scenario, scenarioOf } from '../scenario.ts';
import type { SimulatedWorld } from '../world.ts';
import { electionMs, electionTimeoutMs } from './bounds.ts';
import type { Day } from './day.ts';
import { probeFromMember } from './probes.ts';
import type { Truth } from './truth.ts';

/** The ticks are as long as the lease clock allows, because a day lasts minutes. */
function calmScenario({ graceSeconds: massSilenceGraceSeconds, snapshotEveryEntries = 10_000 }: Day): Scenario {
  const scenario = scenarioOf(1);
  const settings = {
    ...scenario.settings,
    ...{ tickMs: 250, raftHeartbeatMs: 750, electionTimeoutMs, requestTimeoutMs: 5_000, leaderWaitMs: 3_000 },
    ...{ snapshotEveryEntries, keepEntries: 1_000, maxPendingWrites: 1_000 },
    ...{ maxDiskAgeMs: 86_400_000, watchLimits: undefined, massSilenceGraceSeconds },
  };
  return { ...scenario, settings, turnMs: 0.2, network: { reorders: false, duplicatesEverything: false } };
}

/** The members of the fleet's registry, and their faults. */
export class Members {
  readonly hosts: readonly Host[];
  readonly ids: readonly string[];
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #truth: Truth;
  readonly #operated: Hosts;

  constructor(world: SimulatedWorld, random: SimulatedRandom, truth: Truth, day: Day) {
    this.#world = world;
    this.#random = random;
    this.#truth = truth;
    this.#operated = new Hosts(world, random, calmScenario(day));
    this.ids = ['a', 'b', 'c'].slice(0, day.members);
    this.hosts = this.ids.map((id) => this.#operated.add(id));
    for (const host of this.hosts) {
      host.probes = this.#probesOf(host);
      host.featureLevel = day.featureLevel;
    }
    this.#startAll();
  }

  /** Returns a running member that knows a leader, or else any running member. */
  any(): Member | undefined {
    const running = this.#random.shuffled(this.hosts.flatMap(({ member }) => member ?? []));
    return running.find((member) => member.status().leaderId !== null) ?? running[0];
  }

  kill(count: number, forMs: number): void {
    for (const host of this.#random.shuffled(this.hosts).slice(0, count)) this.#operated.kill(host);
    const hasMajority = 2 * this.hosts.filter(({ process }) => process).length > this.hosts.length;
    const { nowMs } = this.#world;
    this.#truth.outages.push({ fromMs: nowMs, untilMs: nowMs + (hasMajority ? 0 : forMs) + electionMs });
    this.#world.after(forMs, () => this.#startAll());
  }

  /** A slow disk is no outage, so it lengthens no bound. */
  slowOneDisk(forMs: number): void {
    const { condition } = this.#random.pick(this.hosts).disk;
    condition.maxLatencyMs += 200;
    this.#world.after(forMs, () => {
      condition.maxLatencyMs -= 200;
    });
  }

  #startAll(): void {
    for (const host of this.hosts) this.#operated.start(host, this.ids);
  }

  #probesOf(host: Host): Probes {
    const probe: Probes['probe'] = ({ target }) => {
      const { afterMs, result } = probeFromMember(this.#truth, new URL(target).host);
      return new Promise((resolve) => host.process?.clock.after(afterMs, () => resolve(result)));
    };
    return { probe, vet: async () => 'allowed', avoid() {}, close() {} };
  }
}
