import { hashOf } from '../../src/server/api/access/secrets.ts';
import { type Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

const founders = ['a', 'b', 'c'];
const actions = 30;

/** `deleting` also stays if the outcome is unknown. */
type Fate = 'created' | 'deleting' | 'deleted';

/**
 * An operator who creates and deletes tokens while members crash and the network loses messages.
 * A member that has caught up knows every token that was created, and none that was deleted.
 */
export class TokensRun {
  readonly counts = { tokensCreated: 0, tokensDeleted: 0 };
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #hosts: Host[];
  /** This maps the name of each token to its state, as far as that was acknowledged. */
  readonly #fates = new Map<string, Fate>();
  #names = 0;

  constructor(world: SimulatedWorld, random: SimulatedRandom, scenario: Scenario) {
    this.#world = world;
    this.#random = random;
    this.#operated = new Hosts(world, random, scenario);
    this.#hosts = founders.map((id) => this.#operated.add(id));
  }

  async run(): Promise<void> {
    for (const host of this.#hosts) this.#operated.start(host, founders);
    for (let action = 0; action < actions && !this.#world.violation; action++) {
      await this.#operated.pass(this.#random.pick([0.5, 2, 5]));
      this.#disturb(this.#random.pick(this.#hosts));
      this.#change(this.#random.pick(this.#hosts));
      for (const host of this.#hosts) this.#check(host);
    }
    this.#operated.calm();
    for (const host of this.#hosts) this.#operated.start(host, founders);
    await this.#operated.expectToServe(this.#hosts, 'after changes of tokens');
    for (const host of this.#hosts) this.#check(host);
    await this.#operated.pass(5);
    for (const host of this.#hosts) this.#operated.kill(host);
  }

  #disturb(host: Host): void {
    for (const each of this.#hosts) if (this.#random.chance(0.5)) this.#operated.start(each, founders);
    const fault = this.#random.pick(['crash', 'lose', 'calm', 'calm'] as const);
    if (fault === 'crash') this.#operated.kill(host);
    else if (fault === 'calm') this.#operated.calm();
    else for (const id of founders) if (id !== host.id) this.#operated.network.link(host.id, id).loss = 0.5;
  }

  #change(host: Host): void {
    const [existing] = [...this.#fates].find(([, fate]) => fate === 'created') ?? [];
    const deletes = existing !== undefined && this.#random.chance(0.35);
    const name = deletes ? existing : `token-${this.#names++}`;
    if (deletes) this.#fates.set(name, 'deleting');
    this.#operated.call(
      host,
      async ({ registry: { tokens } }) =>
        deletes
          ? tokens.delete(name, 'operator')
          : tokens.create({ name, write: [name], admin: false }, hashOf(name), 'operator'),
      () => {
        this.#fates.set(name, deletes ? 'deleted' : 'created');
        this.counts[deletes ? 'tokensDeleted' : 'tokensCreated']++;
      },
    );
  }

  #check(host: Host): void {
    const before = [...this.#fates];
    this.#operated.call(
      host,
      async ({ registry: { tokens } }) => {
        await tokens.catchUp();
        for (const [name, fate] of before) {
          const token = tokens.find(hashOf(name));
          if (token) tokens.noteUse(token);
          const isWrong = token ? fate === 'deleted' || token.write[0] !== name : this.#fates.get(name) === 'created';
          if (isWrong)
            this.#world.violate('lost-write', `${name} was ${fate}, and ${host.id} has ${JSON.stringify(token)}`);
        }
      },
      () => {},
    );
  }
}
