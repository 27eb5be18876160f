import type { SimulatedRandom } from '../random.ts';
import { type Direction, Link } from '../regions/link.ts';
import type { SimulatedWorld } from '../world.ts';
import { resendMs } from './bounds.ts';

/** The network between a host and the members. A request outlasts only the last moments of a cut, as on a new connection. */
export class HostLink extends Link {
  readonly #world: SimulatedWorld;

  constructor(world: SimulatedWorld, random: SimulatedRandom) {
    super(world, random);
    this.#world = world;
  }

  override send(direction: Direction, arrive: () => void): void {
    const lostAtMs = direction === 'requests' ? this.#world.nowMs + resendMs : Infinity;
    super.send(direction, () => {
      if (this.#world.nowMs < lostAtMs) arrive();
    });
  }
}
