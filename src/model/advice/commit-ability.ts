import type { ClusterStatus, MemberStatus } from '../service.ts';

/** A disk that needs this long for a write does not respond. */
const hangingDiskMs = 4_000;

/**
 * A member that is further behind the leader cannot replace another one yet. Reports are up to a second old, so they differ by
 * some thousand entries under load.
 */
export const maxLag = 10_000;

/** Whether a member can help to commit a write. */
export function canCommit({ reachable, role, figures }: MemberStatus): boolean {
  return reachable && role !== 'waiting' && (figures?.sync_ms ?? 0) < hangingDiskMs;
}

/** Whether a member also gets the latest entries. One whose peer port is blocked still reports, and asks for votes in vain. */
export function keepsUp(member: MemberStatus): boolean {
  const isCutOff = member.role === 'pre-candidate' && member.lag !== null;
  return canCommit(member) && !isCutOff && (member.lag ?? 0) <= maxLag;
}

/**
 * The voters whose disks do not respond, if the others are too few to commit a write. They still respond to the leader,
 * so the cluster seems to work.
 */
export function writeBlockers({ leader, members }: Pick<ClusterStatus, 'leader' | 'members'>): readonly string[] {
  const voters = members.filter(({ voter }) => voter);
  const unable = voters.filter((member) => !canCommit(member));
  if (leader === null || unable.length * 2 < voters.length) return [];
  return unable.filter(({ reachable, role }) => reachable && role !== 'waiting').map(({ id }) => id);
}
