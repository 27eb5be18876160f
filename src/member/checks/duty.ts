import type { Streak } from '../../shared/model/checks/thresholds.ts';
import type { Check, CheckOrigin } from '../../shared/replicated/checks/checks.ts';
import type { CheckPlace } from './confirmations.ts';

/** One check that this member is in charge of. Its times are on the clock of the `CheckKeeper`. */
export interface Duty extends CheckPlace {
  readonly check: Check;
  readonly origin: CheckOrigin;
  readonly streak: Streak;
  /** When the next probe begins. It is infinite while a probe is in progress. */
  dueMs: number;
  /** When the stored result becomes too old, unless a probe has a result before. */
  silentMs: number;
  isFirst: boolean;
  /** Counts failed probes, so that every few of them can go to a second member. */
  failures: number;
  /** Counts the probes that needed other members, so that the other members are asked round-robin. */
  sharedProbes: number;
  /** How long the target took for the latest probe of this member that did not fail. */
  responseMs: number;
  /** How many probes in a row had no result, and the output that explains the last of them. */
  missing?: { readonly count: number; readonly output: string } | undefined;
  /** The first and the latest time at which this member could not probe the check, since it last could. */
  ownFailure?: { readonly sinceMs: number; readonly latestMs: number; readonly reason: string } | undefined;
}
