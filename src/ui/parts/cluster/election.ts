import type { ClusterStatus } from '../../../shared/model/service.ts';

/** An election after a restart or a failure normally takes less time than this. */
const maxSeconds = 10;

/**
 * Tests whether the responding member was removed from the cluster. It still lists the other members, but does not know
 * their state.
 */
export function isRemoved({ node, members }: Pick<ClusterStatus, 'node' | 'members'>): boolean {
  return members.every(({ id }) => id !== node);
}

/** Tests whether the responding member is still waiting to take part in a cluster. */
export function isWaiting({ node, members }: Pick<ClusterStatus, 'node' | 'members'>): boolean {
  return members.some(({ id, role }) => id === node && role === 'waiting');
}

/** Tests whether the lack of a leader is explained by a normal election. If it is not, an operator has to act. */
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
