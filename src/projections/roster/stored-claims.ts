/** The form of the kept claims in a snapshot, and in an alignment. Their lines stand between those of the rosters. */

import { isEnvironment } from '../../shared/replicated/environment-names.ts';
import type { ProjectionLine } from '../../state/registry/projection.ts';
import type { ClaimEntry } from './claim-table.ts';

/** A claim without `untilMs` is production's, and lasts as long as production has a roster or an instance. */
export interface KeptClaim extends ClaimEntry {
  readonly claim: 'kept';
}

/** Says when the claim of an environment has last begun or ended, so that a reader can tell whether it has missed that. */
export interface ClaimChange extends ClaimEntry {
  readonly claim: 'changed';
  /** The revision of the latest event that has begun or ended the claim, or 0. */
  readonly revision: number;
  /** The revision that the registry had when the claim last ended without an event, or 0. */
  readonly endedAfter: number;
  /** How often the claim has ended without an event. Such an end takes no revision, so Consul's index adds this number. */
  readonly ends: number;
}

/** What the copies of one region have shown of its production. The entry has an end once production has no copy left. */
export interface CopiedClaim extends ClaimEntry {
  readonly claim: 'copied';
  readonly region: string;
  /** Whether production has earned a claim that outlasts its copies. */
  readonly isKept: boolean;
  readonly isLongRunning: boolean;
  /** Production has run since this time at least. */
  readonly sinceMs?: number | undefined;
  /** Since when production has run beside staging or development. */
  readonly besideSinceMs?: number | undefined;
}

export type ClaimLine = KeptClaim | ClaimChange | CopiedClaim;

export function isClaimLine(line: ProjectionLine): line is ClaimLine {
  return 'claim' in line;
}

/** @throws Error if a stored line is invalid */
export function checkClaimLine(line: ClaimLine): void {
  if (!isEnvironment(line.environment) || !numbersOf(line).every(Number.isSafeInteger))
    throw new Error('A stored claim has an invalid environment, time or revision.');
}

function numbersOf(line: ClaimLine): readonly (number | undefined)[] {
  if (line.claim === 'kept') return [line.untilMs ?? 0];
  if (line.claim === 'copied') return [line.untilMs ?? 0, line.sinceMs ?? 0, line.besideSinceMs ?? 0];
  return [line.untilMs, line.revision, line.endedAfter, line.ends];
}
