import type { MemberStatus } from './service.ts';

/** A standby gets a vote only when it replaces a lost voter. A replica never votes. */
export const memberRoles = ['voter', 'standby', 'replica'] as const;

export type MemberRole = (typeof memberRoles)[number];

/**
 * Tells whether the member has no vote by design, so that the cluster tolerates the same number of failures without it.
 */
export function isStandbyOrReplica({ member_role: role }: Pick<MemberStatus, 'member_role'>): boolean {
  return role === 'standby' || role === 'replica';
}

/**
 * Describes the role of a member for display, such as `follower (learner)`. A learner is a member that does not vote
 * yet.
 */
export function roleOf(
  member: Pick<MemberStatus, 'role' | 'reachable' | 'voter' | 'member_role' | 'replaces' | 'drained'>,
): string {
  const { role, reachable, voter, member_role, replaces, drained } = member;
  const kind = isStandbyOrReplica(member) ? member_role : !voter && 'learner';
  const notes = [kind, replaces && `replaces ${replaces}`, drained && 'drained'].filter(Boolean).join(', ');
  return `${reachable ? role : 'unreachable'}${notes && ` (${notes})`}`;
}
