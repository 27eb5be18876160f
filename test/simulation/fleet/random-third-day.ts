import type { SimulatedRandom } from '../random.ts';
import { randomOutage } from './random-outages.ts';
import { randomServers } from './random-servers.ts';

/** Half of the seeds live a third day. */
export function randomThirdDay(seed: SimulatedRandom): string | undefined {
  const random = seed.fork('third day');
  return random.chance(0.5) ? random.pick([randomServers, randomOutage])(random) : undefined;
}
