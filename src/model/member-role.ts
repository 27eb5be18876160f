import type { MemberStatus } from './service.ts';

/** A standby votes when it has replaced a lost voter. A replica never votes. */
export const memberRoles = ['voter', 'standby', 'replica'] as const;

export type MemberRole = (typeof memberRoles)[number];

/** Whether the cluster tolerates as many failures without this member. Older releases report no role. */
export function isStandbyOrReplica({ member_role: role }: Pick<MemberStatus, 'member_role'>): boolean {
  return role === 'standby' || role === 'replica';
}

/** The role of a member, for people. A learner does not vote yet. */
export function roleOf(
  member: Pick<MemberStatus, 'role' | 'reachable' | 'voter' | 'member_role' | 'replaces' | 'drained'>,
): string {
  const { role, reachable, voter, member_role, replaces, drained } = member;
  const kind = isStandbyOrReplica(member) ? member_role : !voter && 'learner';
  const notes = [kind, replaces && `replaces ${replaces}`, drained && 'drained'].filter(Boolean).join(', ');
  return `${reachable ? role : 'unreachable'}${notes && ` (${notes})`}`;
}
