import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

/** Readiness may lag behind the true state of a disk by this long: the manual's 15 s, and the time until the next write. */
const delaySeconds = 17;

const replaceAfterSeconds = 10;

/** A leader whose disk hangs steps down after 8 s. An election and the change of the membership follow. */
const replacementSlackSeconds = 20;

/**
 * Compares the readiness of the members with the true state of their disks. If all voters are ready, the cluster must
 * survive the stop of any one of them. A standby must take the vote of a member whose disk hangs.
 */
export class ReadinessRun {
  readonly counts = { stopsOfReadyVoters: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #founders = ['a', 'b', 'c'];
  readonly #hosts: Host[];

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const limits = { maxPendingWrites: 1_000, requestTimeoutMs: 5_000, replaceAfterMs: replaceAfterSeconds * 1_000 };
    const settings = { ...withLongTicks(scenario).settings, ...limits };
    const network = { ...scenario.network, reorders: false };
    this.#operated = new Hosts(world, random, { ...scenario, settings, network });
    this.#hosts = this.#founders.map((id) => this.#operated.add(id));
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#operated.start(host, this.#founders);
    await this.#operated.expectToServe(this.#hosts, 'after the founding');
    await this.#hangAndRecover(this.#random.pick(this.#voters));
    await this.#addStandby();
    await this.#hangUntilReplaced(this.#random.pick(this.#voters));
    await this.#slowDown(this.#random.pick(this.#voters));
    if (!(await this.#stopOneIfAllAreReady()))
      this.#world.violate('readiness', 'a voter is not ready, although the disks of all voters complete their writes');
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  async #addStandby(): Promise<void> {
    const standby = this.#operated.add('standby');
    this.#hosts.push(standby);
    this.#operated.start(standby, this.#founders, true, 'standby');
    await this.#operated.expectToServe([standby], 'after it has joined');
  }

  async #slowDown(victim: Host): Promise<void> {
    Object.assign(victim.disk.condition, { minLatencyMs: 200, maxLatencyMs: 700 });
    await this.#keepWriting(delaySeconds);
  }

  async #hangAndRecover(victim: Host): Promise<void> {
    victim.disk.condition.hangs = true;
    await this.#keepWriting(delaySeconds);
    if (await this.#isReady(victim))
      this.#world.violate('readiness', `${victim.id} is ready, although its disk has hung for ${delaySeconds} s`);
    victim.disk.endHang();
    await this.#keepWriting(5);
  }

  async #hangUntilReplaced(victim: Host): Promise<void> {
    victim.disk.condition.hangs = true;
    const seconds = replaceAfterSeconds + replacementSlackSeconds;
    await this.#keepWriting(seconds);
    if (this.#voters.includes(victim))
      this.#world.violate('late-replacement', `${victim.id} still votes, although its disk has hung for ${seconds} s`);
  }

  /** Acts like an operator or a PodDisruptionBudget. Returns whether all voters were ready. */
  async #stopOneIfAllAreReady(): Promise<boolean> {
    const voters = this.#voters;
    for (const voter of voters) if (!(await this.#isReady(voter))) return false;
    const stopped = this.#random.pick(voters);
    this.counts.stopsOfReadyVoters++;
    // The other members stop too, so that the voters must survive without the help of a standby.
    const others = voters.filter((host) => host !== stopped);
    for (const host of this.#hosts) if (!others.includes(host)) this.#operated.kill(host);
    await this.#operated.expectToServe(others, `after the stop of ${stopped.id}, although all voters were ready`);
    await this.#operated.expectToRead(others);
    return true;
  }

  get #storing(): readonly Host[] {
    return this.#hosts.filter(({ disk }) => !disk.condition.hangs);
  }

  get #voters(): readonly Host[] {
    const ids = this.#storing[0]?.member?.status().membership.voters ?? [];
    return this.#hosts.filter(({ id }) => ids.includes(id));
  }

  async #keepWriting(seconds: number): Promise<void> {
    for (let second = 0; second < seconds; second++) {
      this.#operated.write(this.#random.pick(this.#storing));
      await this.#operated.pass(1);
    }
  }

  async #isReady(host: Host): Promise<boolean> {
    const states: string[] = [];
    this.#operated.call(
      host,
      ({ cluster }) => cluster.health(),
      (_, { status }) => states.push(status),
    );
    await this.#operated.pass(1, () => states.length > 0);
    return states[0] === 'healthy';
  }
}
