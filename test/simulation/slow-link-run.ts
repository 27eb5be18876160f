import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const chunkBytes = 400;

/** More than an instance and its remembered request take in a snapshot, or its entry in the log. */
const bytesPerWrite = 500;

/** A follower that missed writes catches up over a link with little bandwidth. It may not take much longer than the bytes need. */
export class SlowLinkRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly counts = { slowCatchUps: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    const snapshots = { snapshotChunkBytes: chunkBytes, snapshotEveryEntries: random.pick([10, 20, 1_000]) };
    const settings = { ...withLongTicks(scenario).settings, ...snapshots, keepEntries: 1 };
    this.#operated = new Hosts(world, random, { ...scenario, settings });
    this.#hosts = ids.map((id) => this.#operated.add(id));
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#operated.start(host, ids);
    await this.#operated.expectToServe(this.#hosts, 'after the founding');
    const behind = this.#random.pick(this.#hosts);
    const others = this.#hosts.filter((host) => host !== behind);
    this.#operated.kill(behind);
    const rounds = this.#random.pick([8, 15, 25]);
    for (let round = 0; round < rounds; round++) await this.#operated.expectToServe(others, 'while one is stopped');
    const bytesPerSecond = chunkBytes * this.#random.pick([0.3, 0.7, 3, 30]);
    for (const { id } of others) this.#operated.network.link(id, behind.id).bytesPerSecond = bytesPerSecond;
    this.#operated.start(behind, ids);
    const missed = Math.max(...others.map(appliedIndexOf));
    const seconds = 10 + (2 * missed * bytesPerWrite) / bytesPerSecond;
    await this.#operated.pass(seconds, () => appliedIndexOf(behind) >= missed);
    if (appliedIndexOf(behind) >= missed) this.counts.slowCatchUps++;
    else this.#world.violate('slow-link', `${behind.id} lacks entries after ${seconds} s at ${bytesPerSecond} bytes/s`);
    this.#operated.calm();
    await this.#operated.expectToServe(this.#hosts, 'after the link became fast');
    await this.#operated.expectToRead(this.#hosts);
    for (const host of this.#hosts) this.#operated.kill(host);
  }
}

const appliedIndexOf = ({ member }: Host) => member?.status().appliedIndex ?? 0;
