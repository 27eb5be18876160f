/**
 * A snapshot of feature level 16 has no section for kept names. It has *claims* between the lines of the rosters, with their
 * ends on the wall clock. During an upgrade, members of that release read and write these lines too.
 */

import type { KeptName, RosterPart } from '../../../shared/replicated/machine.ts';
import type { Environment } from '../../../shared/replicated/records.ts';
import { checkedName } from '../kept-names.ts';
import { type ProjectionLine, parseProjectionLine } from '../projection.ts';

interface ClaimLine extends ProjectionLine {
  readonly service: string;
  /** A `changed` line only notes when a claim has begun or ended. */
  readonly claim: 'kept' | 'copied' | 'changed';
  readonly environment: Environment;
  readonly region?: string | undefined;
  /** Whether a `copied` claim outlasts its copies. */
  readonly isKept?: boolean;
  readonly untilMs?: number | undefined;
  /** Whether an instance with the label `production` has earned the claim. The older release does not record that. */
  readonly isByLabel?: boolean;
}

interface Clocks {
  readonly wallMs: number;
  readonly leaseMs: number;
}

export const isClaimLine = (line: ProjectionLine): line is ClaimLine => 'claim' in line;

/** The older release also sends its claims with each alignment of the rosters. */
export function withoutClaims(part: RosterPart): RosterPart {
  return { ...part, lines: part.lines.filter((line) => !isClaimLine(parseProjectionLine(line))) };
}

/**
 * Production's claim loses its end, which other rules have set.
 * @throws Error if the line is damaged
 */
export function namesOfClaim(line: ClaimLine, { wallMs, leaseMs }: Clocks): KeptName[] {
  const { service, claim, environment, region, isKept, untilMs = wallMs, isByLabel } = line;
  if (claim !== 'kept' && !isKept) return [];
  if (environment === 'production') return [checkedName({ service, region, ...(isByLabel && { environment }) })];
  return [checkedName({ service, environment, untilLeaseMs: leaseMs + Math.max(0, untilMs - wallMs) })];
}

export function claimOfName(name: KeptName, { wallMs, leaseMs }: Clocks): ClaimLine {
  const { service, environment = 'production', region, untilLeaseMs } = name;
  return {
    service,
    environment,
    ...(region === undefined ? { claim: 'kept' } : { claim: 'copied', region, isKept: true }),
    ...(untilLeaseMs !== undefined && { untilMs: wallMs + untilLeaseMs - leaseMs }),
    ...(name.environment === 'production' && { isByLabel: true }),
  };
}
