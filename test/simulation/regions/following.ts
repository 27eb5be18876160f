import type { AnyWatchEvent } from '../../../src/shared/model/results.ts';
import type { SourceRecord } from '../../../src/shared/replicated/sources/sources.ts';
import type { SimulatedRandom } from '../random.ts';
import type { SimulatedWorld } from '../world.ts';
import { CopyChecks } from './copy-checks.ts';
import { FollowerProcess } from './follower-process.ts';
import { Link } from './link.ts';
import { LinkTransport } from './link-transport.ts';
import type { Region } from './region.ts';

/** A holder and a standby copy one region, the origin, into another region, the keeper. */
export class Following {
  readonly checks: CopyChecks;
  readonly toOrigin: Link;
  readonly #toKeeper: Link;
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #origin: Region;
  readonly #keeper: Region;
  readonly #counts = { followers: 0, compactedWatches: 0, newClusters: 0 };
  #followers: readonly FollowerProcess[] = [];
  #healings = 0;

  constructor(world: SimulatedWorld, random: SimulatedRandom, origin: Region, keeper: Region) {
    this.#world = world;
    this.#random = random;
    this.#origin = origin;
    this.#keeper = keeper;
    this.checks = new CopyChecks(world, origin, keeper);
    this.toOrigin = new Link(world, random.fork('link to the origin'));
    this.#toKeeper = new Link(world, random.fork('link to the keeper'));
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#counts, ...this.checks.counts };
  }

  get source(): SourceRecord | undefined {
    return this.#keeper.state.sources.record(this.#origin.name);
  }

  describe(): string {
    return [JSON.stringify(this.source), ...this.checks.differences].join('; ');
  }

  /** Replaces the followers that have ended, so that two of them run. */
  startFollowers(): void {
    const followers = this.#followers.filter(({ process }) => process.isAlive);
    const [origin, keeper] = [this.#origin, this.#keeper];
    while (followers.length < 2) {
      const name = `follower-${this.#counts.followers++}-of-${origin.name}`;
      const follower = new FollowerProcess(name, this.#world, this.#random.fork(name), (process) => ({
        origin: [new LinkTransport(process, this.toOrigin, origin.hosts, (event) => this.#count(event)), origin],
        keeper: [new LinkTransport(process, this.#toKeeper, keeper.hosts), keeper],
      }));
      followers.push(follower);
    }
    this.#followers = followers;
  }

  #count(event: AnyWatchEvent): void {
    if (event.type === 'compacted') this.#counts[event.new_cluster ? 'newClusters' : 'compactedWatches']++;
  }

  killFollowers(): void {
    for (const { process } of this.#followers) process.kill();
  }

  stopHolder(): void {
    this.#holder?.stop();
  }

  get #holder(): FollowerProcess | undefined {
    return this.#followers.find(({ process }) => process.name === this.source?.holder);
  }

  /** Most faults hit the holder. A follower that comes back from a pause has an old view of the origin. */
  strikeFollower(): void {
    const random = this.#random;
    const follower = (random.chance(0.7) && this.#holder) || random.pick(this.#followers);
    const { process } = follower;
    const fault = random.pick(['dies', 'stops', 'pauses', 'pauses'] as const);
    this.#world.trace(`${process.name} ${fault}`);
    if (fault === 'dies') process.kill();
    else if (fault === 'stops') follower.stop();
    else {
      process.pause();
      this.#afterwards(() => process.resume());
    }
  }

  /** The watch of the standby dies, and the standby has to take over before it notices that. */
  strikeStandby(): void {
    const holder = this.#holder;
    this.#world.trace(`the standby for ${this.#origin.name} falls behind`);
    for (const follower of this.#followers) if (follower !== holder) follower.toOrigin.silenceWatches();
    this.#world.after(200, () => holder?.stop());
  }

  /** Most faults hit the link between the regions. The others hit the link between the followers and their own cluster. */
  strikeLink(): void {
    const random = this.#random;
    const [link, { name }] = random.chance(0.8) ? [this.toOrigin, this.#origin] : [this.#toKeeper, this.#keeper];
    const cut = random.pick([[], [], ['requests'], ['responses'], ['requests', 'responses']] as const);
    const fault = cut.length > 0 ? `holds ${cut.join(' and ')}` : 'is slow';
    this.#world.trace(`the link from the followers of ${this.#origin.name} to ${name} ${fault}`);
    if (cut.length > 0) link.cut(...cut);
    else link.delayMs = random.pick([80, 600]);
    this.#afterwards(() => link.heal());
  }

  /** Ends a fault later, unless `heal` has done so. It would otherwise end a cut that a check has made since. */
  #afterwards(end: () => void): void {
    const healings = this.#healings;
    this.#world.after(this.#random.pick([1_000, 5_000, 16_000]), () => {
      if (this.#healings === healings) end();
    });
  }

  heal(): void {
    this.#healings++;
    for (const link of [this.toOrigin, this.#toKeeper]) link.heal();
    for (const { process } of this.#followers) process.resume();
    this.startFollowers();
  }

  /**
   * Reads the copies at each member of the keeper, and compares them with the log. No copy may change meanwhile.
   * @returns how often `done` will be called
   */
  readCopies(done: () => void): number {
    const { hosts, operated } = this.#keeper;
    const query = { datacenter: this.#origin.name, limit: 1_000 };
    const logged = this.checks.copies.map(({ registration: { name, id, version }, status }) => [
      name,
      id,
      version,
      status,
    ]);
    for (const host of hosts) {
      operated.call(
        host,
        ({ registry }) => registry.list(query),
        (_, { value }) => {
          const listed = value.instances.map(({ name, id, version, status }) => [name, id, version, status]);
          const [found, expected] = [listed, logged].map((lines) => lines.map(String).sort().join(' '));
          if (found !== expected) this.#world.violate('read-content', `${host.id} lists ${found}, and not ${expected}`);
          done();
        },
      );
    }
    return hosts.length;
  }
}
