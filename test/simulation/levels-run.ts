import { latestLevel } from '../../src/shared/replicated/feature-levels.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const actions = 16;
const older = latestLevel;
const newer = latestLevel + 1;

/** After this time, the others no longer count a member as running. */
const absentMs = 5_000;

/**
 * An operator who upgrades one member after another while members crash and the network loses messages. In some worlds members also
 * get the old release back, and an old member joins. Only these may meet a feature level that they do not support, and they have to
 * stop then. In the end, all members have the new release, and the level rises.
 */
export class LevelsRun {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #scenario: Scenario;
  readonly #operated: Hosts;
  readonly #hosts: Host[];
  readonly #isCareless: boolean;
  #isOver = false;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#scenario = scenario;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = founders.map((id) => this.#operated.add(id));
    this.#isCareless = random.chance(0.5);
  }

  get counts(): Readonly<Record<string, number>> {
    const { foundingWrites, tooOld } = this.#operated.counts;
    return { levelsWrites: foundingWrites, tooOld };
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#start(host, this.#random.pick([older, newer]));
    for (let action = 0; action < actions && !this.#world.violation; action++) {
      await this.#operated.pass(this.#random.pick([0.5, 3, 10]));
      this.#act(this.#random.pick(this.#hosts));
      this.#operated.use(this.#hosts);
    }
    this.#isOver = true;
    await this.#upgradeAll();
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #start(host: Host, featureLevel = host.featureLevel): void {
    const hadNewer = this.#hosts.some((each) => each.featureLevel === newer && (each === host || this.#joins(host)));
    host.mayBeTooOld ||= hadNewer;
    host.featureLevel = featureLevel;
    const configured = this.#joins(host) ? this.#hosts.map(({ id }) => id) : founders;
    this.#operated.start(host, configured, this.#joins(host));
  }

  #joins({ id }: Host): boolean {
    return !founders.includes(id);
  }

  #act(host: Host): void {
    switch (this.#random.pick(['upgrade', 'upgrade', 'downgrade', 'join', 'crash', 'lose', 'calm'] as const)) {
      case 'upgrade':
        this.#operated.kill(host);
        this.#start(host, newer);
        return;
      case 'downgrade':
        if (!this.#isCareless) return;
        this.#operated.kill(host);
        this.#start(host, older);
        return;
      case 'join': {
        if (!this.#isCareless || this.#hosts.length > founders.length) return;
        const joining = this.#operated.add('d');
        this.#hosts.push(joining);
        this.#start(joining, older);
        return;
      }
      case 'crash':
        this.#operated.kill(host);
        this.#world.after(this.#random.pick([this.#scenario.settings.electionTimeoutMs, absentMs]), () => {
          if (!this.#isOver) this.#start(host);
        });
        return;
      case 'lose':
        for (const { id } of this.#hosts) if (id !== host.id) this.#operated.network.link(host.id, id).loss = 0.5;
        return;
      case 'calm':
        this.#operated.calm();
        return;
    }
  }

  async #upgradeAll(): Promise<void> {
    if (this.#world.violation) return;
    this.#operated.calm();
    for (const host of this.#hosts) {
      this.#operated.kill(host);
      this.#start(host, newer);
    }
    const serving = new Set<Host>();
    for (const host of this.#hosts) this.#operated.insist(host, serving);
    const isRaised = () => this.#hosts.every(({ member }) => member?.featureLevel === newer);
    await this.#operated.pass(150, () => serving.size === this.#hosts.length && isRaised());
    if (this.#world.violation || (serving.size === this.#hosts.length && isRaised())) return;
    const levels = this.#hosts.map(
      (host) => `${host.id} ${host.member?.featureLevel}${serving.has(host) ? '' : ' silent'}`,
    );
    this.#world.violate('feature-level', `all members have the new release, and their levels are ${levels.join(', ')}`);
  }
}
