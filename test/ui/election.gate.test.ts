import { expect, it } from 'vitest';
import type { MemberStatus } from '../../src/shared/model/service.ts';
import { isElecting } from '../../src/ui/parts/cluster/election.ts';

/** The first one responds. */
function statusOf(uptime_seconds: number, ...reachable: readonly boolean[]) {
  const members = reachable.map(
    (each, i) => ({ id: `node-${i + 1}`, voter: true, reachable: each, uptime_seconds }) as MemberStatus,
  );
  return { node: 'node-1', members };
}

it('takes it as normal that a cluster has no leader for a moment after a failure or a restart', () => {
  expect(isElecting(statusOf(500, true, true, false), 1)).toBe(true);
  expect(isElecting(statusOf(2, true, false, false), 1)).toBe(true);
});

it('does not count a member that has lost its data towards a majority', () => {
  const { node, members } = statusOf(500, true, true, false);
  const withWaiting = members.map((member, i) => (i === 1 ? { ...member, role: 'waiting' as const } : member));
  expect(isElecting({ node, members: withWaiting }, 1)).toBe(false);
});

it('takes it as a problem if most members are missing, or if the election takes long', () => {
  expect(isElecting(statusOf(500, true, false, false), 1)).toBe(false);
  expect(isElecting(statusOf(500, true, true, true), 20)).toBe(false);
  expect(isElecting(statusOf(2, true, false, false), 20)).toBe(false);
});
