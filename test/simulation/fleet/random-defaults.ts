import type { SimulatedRandom } from '../random.ts';

/** Returns one of a seed's days without its safety options, so that only the defaults keep the promises. */
export function randomDayWithDefaults(seed: SimulatedRandom, days: readonly string[]): string | undefined {
  const withoutOptions = (day: string) => day.replace(/ (min_up|grace)=\d+/g, '');
  const changed = days.filter((day) => withoutOptions(day) !== day);
  return changed.length > 0 ? withoutOptions(seed.fork('defaults').pick(changed)) : undefined;
}
