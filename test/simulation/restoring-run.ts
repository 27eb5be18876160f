import { expectRefusal, type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const ids = ['a', 'b', 'c', 'd'];
const restores = 2;
const actionsEach = 6;
const actions = ['save', 'save', 'crash', 'remove', 'empty', 'put back', 'clock', 'lose', 'calm'] as const;
const dayMs = 86_400_000;

/**
 * An operator who saves and restores backups while members crash, leave, lose their data directories, or get those of an earlier
 * cluster back. Clocks jump, and the network loses messages. Every restored cluster has to serve, with exactly what is in
 * its backup and what it acknowledged itself.
 */
export class RestoringRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: readonly Host[];
  /** Members that begin the cluster. The others join it. */
  #founders: readonly string[] = [];
  #backup: Buffer | null = null;
  readonly #changes = { backups: 0, restoredBackups: 0 };

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = ids.map((id) => this.#operated.add(id));
  }

  get counts(): Readonly<Record<string, number>> {
    return { ...this.#changes, restoringWrites: this.#operated.counts.foundingWrites };
  }

  async run(): Promise<void> {
    await this.#beginCluster();
    for (let restore = 0; restore < restores && !this.#world.violation; restore++) {
      for (let action = 0; action < actionsEach; action++) {
        this.#act(this.#random.pick(this.#hosts));
        await this.#use();
      }
      await this.#beginCluster();
    }
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  async #use(): Promise<void> {
    this.#operated.use(this.#hosts);
    await this.#operated.pass(this.#random.pick([0.5, 2, 6]));
  }

  #start(host: Host): void {
    const isFounder = this.#founders.includes(host.id);
    this.#operated.start(host, isFounder ? this.#founders : ids, !isFounder);
  }

  #restart(host: Host): void {
    this.#operated.kill(host);
    this.#start(host);
  }

  #act(host: Host): void {
    const action = this.#random.pick(actions);
    this.#world.trace(`operator: ${action} ${host.id}`);
    switch (action) {
      case 'save':
        for (const each of this.#hosts) {
          this.#operated.backUp(each, (backup) => {
            this.#backup = backup;
            this.#changes.backups++;
          });
        }
        return;
      case 'crash':
        this.#restart(host);
        return;
      case 'remove':
        this.#remove(host, this.#random.pick(this.#hosts));
        return;
      case 'empty':
        this.#moveAway(host);
        this.#start(host);
        return;
      case 'put back': {
        this.#operated.kill(host);
        const directory = host.shelf.shift();
        if (directory) host.shelf.push(host.disk.replace(directory));
        this.#start(host);
        return;
      }
      case 'clock':
        host.clock.wallOffsetMs = this.#random.pick([0, 100 * dayMs, -100 * dayMs]);
        return;
      case 'lose':
        for (const id of ids)
          if (id !== host.id) this.#operated.network.link(host.id, id).loss = this.#random.pick([0.5, 1]);
        return;
      case 'calm':
        this.#operated.calm();
        return;
    }
  }

  #remove({ id }: Host, { process, member }: Host): void {
    process?.run(() => {
      member?.removeMember(id).catch(expectRefusal);
    });
  }

  #moveAway(host: Host): void {
    this.#operated.kill(host);
    host.shelf.push(host.disk.replace(new Map()));
  }

  /** This follows docs/recovery.md: stop all, move all data directories away, restore one member, and start all. */
  async #beginCluster(): Promise<void> {
    this.#operated.calm();
    for (const host of this.#hosts) this.#moveAway(host);
    const founders = this.#random.shuffled([...this.#hosts]).slice(0, this.#random.pick([1, 3, 4]));
    this.#founders = founders.map(({ id }) => id).sort();
    const [first] = founders;
    if (first && this.#backup) await this.#restore(first, this.#backup);
    for (const host of this.#hosts) this.#start(host);
    for (let crash = 0; crash < 3; crash++) {
      await this.#use();
      this.#restart(this.#random.pick(this.#hosts));
    }
    await this.#operated.expectToServe(this.#hosts, 'in the new cluster');
    await this.#operated.expectToRead(this.#hosts);
  }

  /** The first attempt may be killed. */
  async #restore(host: Host, backup: Buffer): Promise<void> {
    let isRestored = false;
    for (const isKilled of [this.#random.chance(0.3), false]) {
      if (isRestored) break;
      this.#operated.restore(host, backup, () => {
        isRestored = true;
      });
      if (isKilled) host.process?.killAfterActs(this.#random.integer(8));
      await this.#operated.pass(5, () => isRestored);
      this.#operated.kill(host);
    }
    if (isRestored) this.#changes.restoredBackups++;
    else this.#world.violate('restore', `the backup is not restored for ${host.id}`);
  }
}
