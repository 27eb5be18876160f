/**
 * This world runs a fleet of hosts and services, and judges the registry by what really runs there. It checks the five
 * promises of docs/promises.md, each with one file in `fleet/promises/`. The members, the host agents, the clients, the
 * steps of `drain`, the reports and the alert rules are production code. Processes, container engines, probes, disks and
 * networks are simulated.
 */

import { parseDay } from './fleet/day.ts';
import { live } from './fleet/live.ts';
import { randomDay } from './fleet/random-day.ts';
import { shorten } from './fleet/shorten.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

export class FleetRun {
  counts: Readonly<Record<string, number>> = {};
  readonly #world: SimulatedWorld;
  readonly #day: string;
  readonly #promises: Scenario['promises'];

  constructor(world: SimulatedWorld, random: SimulatedRandom, { promises }: Scenario) {
    this.#world = world;
    this.#day = randomDay(random);
    this.#promises = promises;
  }

  async run(): Promise<void> {
    const world = this.#world;
    const {
      breaches: [breach],
      counts,
    } = await live(this.#day, this.#promises);
    this.counts = counts;
    if (world.isTracing) {
      const day = breach ? await shorten(this.#day, breach.check, this.#promises) : this.#day;
      world.remark(`the story:\n${day}\n----\n${(await live(day, this.#promises)).text}`);
    }
    // The fleet has a clock of its own, so that a stored day runs exactly as it did under its seed.
    await world.runUntil(breach?.atMs ?? parseDay(this.#day).endMs, () => {});
    if (breach) world.violate(breach.check, breach.message);
  }
}
