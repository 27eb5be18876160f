import type { ClusterStatus, MemberStatus } from './service.ts';

/** A disk that needs this long for a write does not respond. */
const hangingDiskMs = 4_000;

/** Whether a member can help to commit a write. */
export function canCommit({ reachable, role, figures }: MemberStatus): boolean {
  return reachable && role !== 'waiting' && (figures?.sync_ms ?? 0) < hangingDiskMs;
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
