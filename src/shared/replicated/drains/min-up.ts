/** Reads a declared minimum. It is apart from `guard.ts`, so that the pages of the web UI need not load the whole rule. */

import { isPreview } from '../environment-names.ts';
import type { MetadataHeader } from '../instance-header.ts';

/** A greater declared minimum has the same effect as this one, because no service has so many instances. */
export const maxMinUp = 1_000_000_000;

/** A preview has no minimum. It often has one instance and the metadata of its base, and must not hold up a shared host. */
export function minimumIn(environment: string | undefined, minimum: number): number {
  return isPreview(environment) ? 0 : Math.min(minimum, maxMinUp);
}

/** Returns the minimum that metadata declares: a whole number, which may be a string. Any other value guards nothing. */
export function minUpOf({ min_up: declared, environment }: MetadataHeader): number | undefined {
  if (typeof declared === 'string')
    return /^\d+$/.test(declared) ? minimumIn(environment, Number(declared)) : undefined;
  const isWhole = typeof declared === 'number' && Number.isInteger(declared) && declared >= 0;
  return isWhole ? minimumIn(environment, declared) : undefined;
}
