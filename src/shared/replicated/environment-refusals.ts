/** Why an instance is not listed in the environment that it names. The state machine and the host agents share these rules. */

import { isFurther, isPreview } from './environment-names.ts';
import type { InstanceKey } from './queries/catalog-queries.ts';

/** A service runs in at most this many further environments, and keeps at most as many of their rosters. */
export const maxFurtherEnvironments = 100;

export type EnvironmentRefusal = InstanceKey &
  (
    | { readonly cause: 'too-many-environments' }
    /** The instance is a preview's, and an instance outside the previews still needs the id although it is not listed. */
    | { readonly cause: 'reserved-id' }
    /** `listed` is the environment of the listed instance with this id, or `null` if that instance has none. */
    | { readonly cause: 'other-environment'; readonly listed: string | null }
    /** The id could move between the two environments, but the listed instance runs elsewhere (`taken-ids.ts`). */
    | { readonly cause: 'taken-id'; readonly listed: string | null }
  );

/** Whether a registration takes its id from a preview's instance. A preview must not lock other environments out. */
export function displacesPreview(from: string | undefined, to: string | undefined): boolean {
  return isPreview(from) && !isPreview(to);
}

/**
 * A preview that is deployed from the files of staging has the ids of staging, and must not replace those instances. An
 * instance without an environment can still be given a separate one.
 * @param key the listed instance, whose environment is `from`
 * @param isUpdate whether the listed instance would keep its lease
 */
export function refusalOfMove(
  { name, id }: InstanceKey,
  from: string | undefined,
  to: string | undefined,
  isUpdate = false,
): EnvironmentRefusal | null {
  if (from === to || (!isUpdate && displacesPreview(from, to))) return null;
  const isAllowed = from === undefined ? !isPreview(to) : !isFurther(from) && !isFurther(to);
  return isAllowed ? null : { name, id, cause: 'other-environment', listed: from ?? null };
}
