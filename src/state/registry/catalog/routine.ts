/**
 * This file alone decides which instances are *routine*. Only heartbeats decide the status of a routine instance, and no
 * other part of the state depends on whether it is `up` or only presumed to be up. So it may take two short cuts: a
 * snapshot is loaded in bulk (`Catalog.loading`), and its changes between these two states are a `StatusRun`.
 */

import type { Profile } from './profiles.ts';
import { presumedUp, type RowState, simplyUp } from './rows.ts';

/** The two states have no drain, no weight, no check and no leadership. */
export function isRoutine(profile: Profile, state: RowState): boolean {
  if (state !== simplyUp && state !== presumedUp) return false;
  return !(profile.checks || profile.isProbed || profile.permanent || profile.candidate || profile.source);
}

// A new field of a profile fails to compile here. Decide whether a routine instance may have it, and then list it.
null as unknown as Exclude<keyof Profile, 'checks' | 'isProbed' | 'permanent' | 'candidate' | 'source'> satisfies
  | ('text' | 'name' | 'version' | 'interfaces' | 'metadata' | 'ttl' | 'sharesEnd')
  // These fields occur only together with a check, a candidacy or a source.
  | ('isHosted' | 'confirms_handover' | 'datacenter' | 'distance' | 'reported');
