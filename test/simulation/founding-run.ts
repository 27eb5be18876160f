import { describe, FoundingWatcher } from './founding-watcher.ts';
import { type Host, Hosts, service } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c'];
const actions = 14;
const watchers = 2;

/**
 * An operator who makes every mistake: members start in any order and with different --peers, directories are emptied,
 * swapped and put back, and the network loses messages. Clusters may come and go, but no cluster may lose a write or
 * show one of another cluster. In the end the documented procedure has to give a cluster that works. Clients that have watched
 * all the time then list exactly its instances.
 */
export class FoundingRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #scenario: Scenario;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  readonly #watchers: readonly FoundingWatcher[];

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#scenario = scenario;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = ids.map((id) => this.#operated.add(id));
    const reconnectMs = scenario.settings.electionTimeoutMs / 2;
    this.#watchers = Array.from({ length: watchers }, (_, number) => {
      return new FoundingWatcher(world, random.fork(`watcher ${number}`), this.#hosts, reconnectMs);
    });
  }

  get counts(): Hosts['counts'] {
    return this.#operated.counts;
  }

  async run(): Promise<void> {
    // Half of the worlds begin with a cluster of one.
    const [first] = this.#hosts;
    if (first && this.#random.chance(0.5)) {
      this.#operated.start(first, [first.id]);
      await this.#operated.pass(4);
      this.#operated.write(first);
      await this.#operated.pass(1);
      this.#operated.kill(first);
    }
    for (const host of this.#hosts) this.#operated.start(host, this.#configuration());
    for (let action = 0; action < actions; action++) {
      await this.#operated.pass(this.#random.pick([0.2, 1, 3]));
      this.#act();
      this.#operated.use(this.#hosts);
    }
    await this.#rebuild();
    await this.#expectWatchersUpToDate();
    for (const watcher of this.#watchers) watcher.end();
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #configuration(): readonly string[] {
    return this.#random.chance(0.8) ? ids : ids.filter(() => this.#random.chance(0.6));
  }

  #act(): void {
    const host = this.#random.pick(this.#hosts);
    switch (
      this.#random.pick(['restart', 'empty', 'empty all', 'put back', 'put back', 'swap', 'lose', 'calm'] as const)
    ) {
      case 'restart':
        this.#operated.kill(host);
        break;
      case 'empty':
        this.#operated.kill(host);
        host.shelf.push(host.disk.replace(new Map()));
        break;
      case 'empty all':
        for (const each of this.#hosts) {
          this.#operated.kill(each);
          each.shelf.push(each.disk.replace(new Map()));
        }
        for (const each of this.#hosts) this.#operated.start(each, ids);
        return;
      case 'put back': {
        const directory = host.shelf.pop();
        if (!directory) return;
        this.#operated.kill(host);
        host.shelf.unshift(host.disk.replace(directory));
        break;
      }
      case 'swap': {
        const other = this.#random.pick(this.#hosts);
        this.#operated.kill(host);
        this.#operated.kill(other);
        host.disk.replace(other.disk.replace(host.disk.replace(new Map())));
        // The members refuse these directories, and the operator takes the mistake back.
        this.#operated.start(host, ids);
        this.#operated.start(other, ids);
        this.#world.after(50, () => {
          this.#operated.kill(host);
          this.#operated.kill(other);
          host.disk.replace(other.disk.replace(host.disk.replace(new Map())));
          this.#operated.start(host, ids);
          this.#operated.start(other, ids);
        });
        return;
      }
      case 'lose':
        for (const other of ids) if (other !== host.id) this.#operated.network.link(host.id, other).loss = 0.7;
        return;
      case 'calm':
        this.#operated.calm();
        return;
    }
    this.#world.trace(`${host.id} restarts with ${host.disk.hasFounders ? 'founders' : 'no founders'}`);
    this.#operated.start(host, this.#configuration());
  }

  /** The steps follow docs/recovery.md: stop all members, empty their data directories, and start them. */
  async #rebuild(): Promise<void> {
    if (this.#world.violation) return;
    this.#operated.calm();
    await this.#operated.pass(1);
    for (const host of this.#hosts) this.#operated.kill(host);
    for (const host of this.#hosts) host.disk.replace(new Map());
    for (const host of this.#hosts) this.#operated.start(host, ids);
    const serving = new Set<string>();
    const insist = (host: Host) => {
      this.#operated.write(host, () => serving.add(host.id));
      if (!serving.has(host.id)) this.#world.after(this.#scenario.settings.electionTimeoutMs, () => insist(host));
    };
    for (const host of this.#hosts) insist(host);
    await this.#operated.pass(40, () => serving.size === ids.length);
    if (serving.size < ids.length) {
      this.#world.violate(
        'rebuild',
        `only ${[...serving].join(' ') || 'nobody'} serves after all members started anew`,
      );
    }
  }

  async #expectWatchersUpToDate(): Promise<void> {
    // Until then, writes whose clients gave up may still be applied.
    await this.#operated.pass(this.#scenario.settings.requestTimeoutMs / this.#scenario.settings.electionTimeoutMs);
    let listed: string | null = null;
    const [host] = this.#hosts;
    if (!host || this.#world.violation) return;
    this.#operated.call(
      host,
      async (member) => member.registry.getInstances(service, {}),
      (_, { value }) => {
        listed = value.map(describe).sort().join(' ');
      },
    );
    await this.#operated.pass(40, () => this.#watchers.every((watcher) => watcher.listed === listed));
    const wrong = this.#watchers.find((watcher) => watcher.listed !== listed);
    if (wrong) this.#world.violate('founding-watch', `a watcher lists ${wrong.listed}; the cluster lists ${listed}`);
  }
}
