import type { ClusterStatus, MemberStatus } from '../service.ts';

/** A disk that needs this long for a write counts as hanging. */
const hangingDiskMs = 4_000;

/**
 * A member that is more log entries than this behind the leader cannot stand in for another member yet. The limit is
 * high because reports are up to a second old, so they differ by several thousand entries under load.
 */
export const maxLag = 10_000;

/** Whether a member can help to commit a write. */
export function canCommit({ reachable, role, figures }: MemberStatus): boolean {
  return reachable && role !== 'waiting' && (figures?.sync_ms ?? 0) < hangingDiskMs;
}

/**
 * Whether a member can commit writes and also receives the latest entries. A member whose peer port is blocked still
 * sends reports, but stays a pre-candidate.
 */
export function keepsUp(member: MemberStatus): boolean {
  const isCutOff = member.role === 'pre-candidate' && member.lag !== null;
  return canCommit(member) && !isCutOff && (member.lag ?? 0) <= maxLag;
}

/**
 * Returns the voters whose disks hang, if the other voters are too few to commit a write. These voters still respond to
 * the leader, so the cluster seems to work.
 */
export function writeBlockers({ leader, members }: Pick<ClusterStatus, 'leader' | 'members'>): readonly string[] {
  const voters = members.filter(({ voter }) => voter);
  const unable = voters.filter((member) => !canCommit(member));
  if (leader === null || unable.length * 2 < voters.length) return [];
  return unable.filter(({ reachable, role }) => reachable && role !== 'waiting').map(({ id }) => id);
}
