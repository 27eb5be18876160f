import type { Host, Hosts } from './hosts.ts';
import type { SimulatedRandom } from './random.ts';
import type { SimulatedWorld } from './world.ts';

const faults = ['crash', 'crash', 'pause', 'isolate', 'cut', 'garble', 'hang', 'calm', 'calm'] as const;

/** Faults of processes, network and disks that lose no data. */
export class Disturbances {
  readonly #world: SimulatedWorld;
  readonly #random: SimulatedRandom;
  readonly #operated: Hosts;
  readonly #restart: (host: Host) => void;

  /** @param restart called some time after a crash */
  constructor(world: SimulatedWorld, random: SimulatedRandom, operated: Hosts, restart: (host: Host) => void) {
    this.#world = world;
    this.#random = random;
    this.#operated = operated;
    this.#restart = restart;
  }

  strike(host: Host, all: readonly Host[]): void {
    const { network } = this.#operated;
    const others = all.flatMap(({ id }) => (id === host.id ? [] : id));
    const afterwards = (end: () => void) => this.#world.after(this.#random.pick([50, 1_500, 9_000]), end);
    const fault = this.#random.pick(others.length > 0 ? faults : (['crash'] as const));
    switch (fault) {
      case 'crash':
        this.#operated.kill(host);
        afterwards(() => this.#restart(host));
        return;
      case 'pause': {
        const { process } = host;
        process?.pause();
        afterwards(() => process?.resume());
        return;
      }
      case 'isolate':
        for (const id of others)
          for (const link of [network.link(host.id, id), network.link(id, host.id)]) link.loss = 1;
        return;
      case 'cut':
        network.link(host.id, this.#random.pick(others)).loss = 1;
        return;
      case 'garble':
        for (const id of others) Object.assign(network.link(host.id, id), { loss: 0.2, late: 0.3, maxDelayMs: 100 });
        return;
      case 'hang':
        host.disk.condition.hangs = true;
        afterwards(() => host.disk.endHang());
        return;
      case 'calm':
        this.#operated.calm();
        return;
    }
  }

  /** Ends all faults, and starts no process. */
  end(all: readonly Host[]): void {
    this.#operated.calm();
    for (const { process, disk } of all) {
      process?.resume();
      disk.endHang();
    }
  }
}
