/**
 * This world runs a fleet of hosts and services, and judges the registry by what really runs there. It checks the six
 * promises of docs/consistency.md, each with one file in `fleet/promises/`. The members, the host agents, the clients, the
 * steps of `drain`, the reports and the alert rules are production code. Processes, container engines, probes, disks and
 * networks are simulated.
 */

import { parseDay } from './fleet/day.ts';
import { live } from './fleet/live.ts';
import { randomDay } from './fleet/random-day.ts';
import { randomDayWithDefaults } from './fleet/random-defaults.ts';
import { randomSecondDay } from './fleet/random-second-day.ts';
import { randomThirdDay } from './fleet/random-third-day.ts';
import { randomUnchangedDay } from './fleet/random-unchanged.ts';
import { shorten } from './fleet/shorten.ts';
import type { SimulatedRandom } from './random.ts';
import type { Scenario } from './scenario.ts';
import type { SimulatedWorld } from './world.ts';

export class FleetRun {
  readonly counts: Record<string, number> = {};
  readonly #world: SimulatedWorld;
  readonly #days: readonly string[];
  readonly #promises: Scenario['promises'];

  constructor(world: SimulatedWorld, random: SimulatedRandom, { promises }: Scenario) {
    this.#world = world;
    const days = [randomDay, randomSecondDay, randomThirdDay, randomUnchangedDay].flatMap(
      (write) => write(random) ?? [],
    );
    this.#days = days.concat(randomDayWithDefaults(random, days) ?? []);
    this.#promises = promises;
  }

  async run(): Promise<void> {
    for (const day of this.#days) if (!this.#world.violation) await this.#live(day);
  }

  async #live(whole: string): Promise<void> {
    const world = this.#world;
    const {
      breaches: [breach],
      counts,
    } = await live(whole, this.#promises);
    for (const [check, count] of Object.entries(counts)) this.counts[check] = (this.counts[check] ?? 0) + count;
    if (world.isTracing) {
      const day = breach ? await shorten(whole, breach.check, this.#promises) : whole;
      world.remark(`the story:\n${day}\n----\n${(await live(day, this.#promises)).text}`);
    }
    // The fleet has a clock of its own, so that a stored day runs exactly as it did under its seed.
    await world.runUntil(world.nowMs + (breach?.atMs ?? parseDay(whole).endMs), () => {});
    if (breach) world.violate(breach.check, breach.message);
  }
}
