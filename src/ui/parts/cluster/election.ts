import type { ClusterStatus } from '../../../model/service.ts';

/** After a restart or a failure, an election takes less time than this. */
const maxSeconds = 10;

/** Whether the member that responds was removed from the cluster. It knows the others, but not what happens there. */
export function isRemoved({ node, members }: Pick<ClusterStatus, 'node' | 'members'>): boolean {
  return members.every(({ id }) => id !== node);
}

/** Whether the member that responds cannot take part in a cluster yet. */
export function isWaiting({ node, members }: Pick<ClusterStatus, 'node' | 'members'>): boolean {
  return members.some(({ id, role }) => id === node && role === 'waiting');
}

/** Whether it is normal that the cluster has no leader. Otherwise, somebody has to do something. */
export function isElecting(
  { node, members }: Pick<ClusterStatus, 'node' | 'members'>,
  secondsWithout: number,
): boolean {
  const voters = members.filter(({ voter }) => voter);
  const missing = voters.filter(({ reachable, role }) => !reachable || role === 'waiting').length;
  // A member that has just started has not heard from the others yet.
  const hasStarted = members.some(({ id, uptime_seconds }) => id === node && uptime_seconds < maxSeconds);
  return secondsWithout < maxSeconds && (hasStarted || missing * 2 < voters.length);
}
