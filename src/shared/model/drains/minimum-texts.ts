/** The words in which the reports and the warnings describe a minimum. */

import { minUpOf } from '../../replicated/drains/min-up.ts';
import type { Metadata } from '../../replicated/records.ts';
import type { EnvironmentVerdict } from '../verdict.ts';

/** Returns a warning if metadata has a `min_up` that is no minimum. */
export function minUpProblem(metadata: Metadata): string | null {
  if (metadata.min_up === undefined || minUpOf(metadata) !== undefined) return null;
  return 'This min_up guards no drain, because it is not a whole number. Use a value such as 2.';
}

/** Returns a phrase such as "1 serving, min_up is 2" if fewer instances serve than the minimum asks for. */
export function belowMinimumText({ serving, counting = serving, min_up = 0 }: EnvironmentVerdict): string | null {
  if (counting >= min_up) return null;
  // An instance with a warning does not count.
  return `${serving} serving${counting < serving ? ` and counted as ${counting}` : ''}, min_up is ${min_up}`;
}
