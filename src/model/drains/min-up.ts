/** Reads a declared minimum. It is apart from `guard.ts`, so that the pages of the web UI need not load the whole rule. */

import type { MetadataHeader } from '../instance-header.ts';

/** A greater declared minimum has the same effect as this one, because no service has so many instances. */
export const maxMinUp = 1_000_000_000;

/** Returns the minimum that metadata declares: a whole number, also as a string. Any other value guards nothing. */
export function minUpOf({ min_up: declared }: MetadataHeader): number | undefined {
  if (typeof declared === 'string') return /^\d+$/.test(declared) ? Math.min(Number(declared), maxMinUp) : undefined;
  const isWhole = typeof declared === 'number' && Number.isInteger(declared) && declared >= 0;
  return isWhole ? Math.min(declared, maxMinUp) : undefined;
}
