import type { DirectoryCopy } from './disk.ts';
import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import { type Scenario, withLongTicks } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];

/** Election timeouts in which the others reach a member that has an old data directory. */
const noticeTimeouts = 4;

/**
 * A cluster grows from one member, and an operator misuses copies of that member's data directory. A recent copy runs on another
 * machine beside the original. A copy from before the others joined replaces the original, and runs alone for a while. Neither
 * may serve beside the cluster, which has to continue with all its writes.
 */
export class OldCopyRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #first: Host;
  readonly #joined: readonly Host[];
  readonly counts = { oldCopies: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    // A member that others can join listens for them first. The copy is cut off for longer anyway.
    const { settings } = withLongTicks(scenario);
    this.#operated = new Hosts(world, random, { ...scenario, settings: { ...settings, listenMs: 1 } });
    this.#first = this.#operated.add('a');
    this.#joined = ids.slice(1).map((id) => this.#operated.add(id));
  }

  async run(): Promise<void> {
    const all = [this.#first, ...this.#joined];
    this.#operated.start(this.#first, ['a']);
    await this.#operated.expectToServe([this.#first], 'alone');
    const early = this.#first.disk.copy();
    for (const host of this.#joined) this.#operated.start(host, ids, true);
    const votes = ({ member }: Host) => {
      const membership = member?.status().membership;
      return membership?.voters.length === ids.length && membership.votersOutgoing.length === 0;
    };
    await this.#operated.pass(40, () => all.every(votes));
    await this.#operated.expectToServe(all, 'after the others joined');
    await this.#runBeside(all);
    await this.#runInstead(early);
    for (const host of all) this.#operated.kill(host);
  }

  /** The others receive the messages of both processes, and respond to the original. */
  async #runBeside(all: readonly Host[]): Promise<void> {
    const copy = this.#operated.add('a', 'copy');
    copy.hasOldCopy = true;
    copy.disk.replace(this.#first.disk.copy());
    await this.#operated.expectToServe(all, 'before the copy runs');
    this.#operated.start(copy, ids);
    this.counts.oldCopies++;
    for (let action = 0; action < 3; action++) {
      const host = this.#random.pick(all);
      if (this.#random.chance(0.5)) {
        this.#operated.kill(host);
        this.#operated.start(host, ids, host !== this.#first);
      }
      this.#expectNotToServe(copy);
      this.#operated.use(all);
      await this.#operated.pass(this.#random.pick([0.5, 2]));
    }
    await this.#operated.expectToServe(all, 'beside a copy');
    this.#operated.kill(copy);
  }

  async #runInstead(early: DirectoryCopy): Promise<void> {
    const first = this.#first;
    this.#operated.kill(first);
    first.disk.replace(early);
    first.hasOldCopy = true;
    for (const { id } of this.#joined) {
      this.#operated.network.link(id, 'a').loss = 1;
      this.#operated.network.link('a', id).loss = 1;
    }
    this.#operated.start(first, ['a']);
    this.counts.oldCopies++;
    await this.#operated.pass(3);
    // Nobody can tell it yet, so these writes are lost. Its log can become longer than that of the cluster.
    const clusterIndex = Math.max(...this.#joined.map(({ member }) => member?.status().lastIndex ?? 0));
    const writes = this.#random.pick([0, clusterIndex + 30]);
    for (let write = 0; write < writes; write++) {
      const registration = { name: 'alone', id: 'alone', version: '1.0.0', interfaces: { CLI: 'x' } };
      first.process?.run(() => void first.member?.registry.register(registration).catch(expectRefusal));
      await this.#operated.pass(0.01);
    }
    // A member tells others how far it had applied its log when it started.
    if (this.#random.chance(0.7)) {
      this.#operated.kill(first);
      this.#operated.start(first, ['a']);
    }
    // Only a leader sends it heartbeats. Without one, the introductions have to stop it.
    const stopped = this.#joined.filter((_, position) => position > 0 && this.#random.chance(0.5));
    for (const host of stopped) this.#operated.kill(host);
    await this.#operated.pass(2);
    this.#operated.calm();
    await this.#operated.pass(noticeTimeouts);
    // If the others have restarted and cannot prove its loss, a copy without writes of its own catches up like any follower.
    this.#expectNotToServe(first, writes === 0 ? this.#joined : []);
    await this.#operated.pass(1);
    for (const host of stopped) this.#operated.start(host, ids, true);
    await this.#operated.expectToServe(this.#joined, 'beside an old copy');
    await this.#operated.expectToRead(this.#joined);
  }

  /** @param leaders those whose data it may serve */
  #expectNotToServe(host: Host, leaders: readonly Host[] = []): void {
    this.#operated.call(
      host,
      ({ registry }) => registry.list({}),
      (_cluster, { leader }) => {
        if (leaders.some(({ id }) => id === leader)) this.#operated.read(host);
        else this.#world.violate('old-copy', `an old copy of ${host.id} serves beside its cluster`);
      },
    );
  }
}
