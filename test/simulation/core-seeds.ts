import { oneWorldFrom, turns } from './scenario.ts';

/** `npm test` runs these seeds, and the gate runs the other fixed seeds. */
export const coreSeeds = (['faults', 'membership', 'catch-up'] as const).map(
  (world) => oneWorldFrom + turns.indexOf(world),
);
