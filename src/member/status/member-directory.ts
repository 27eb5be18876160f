import { memberIds } from '../../consensus/raft/membership.ts';
import type { NodeId, RaftStanding } from '../../consensus/raft/types.ts';
import type { ListedMember, MemberDirectory } from '../../shared/model/service.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { FoundingDriver } from '../membership/founding-driver.ts';
import type { MemberReports } from './member-reports.ts';

type Founding = Pick<FoundingDriver, 'isServing' | 'isWaiting'>;

/** A single member is the Raft leader even while it waits for its cluster. It serves no clients then, so no leader is shown. */
export function shownLeaderOf({ role, leaderId }: RaftStanding, founding: Founding): NodeId | null {
  return role === 'leader' && !founding.isServing ? null : leaderId;
}

/** Returns the same values as the status. It does without this member's own report, which is most of the cost of a status. */
export function directoryOf(
  { raft, settings }: MemberContext,
  reports: MemberReports,
  founding: Founding,
): MemberDirectory {
  const standing = raft.standing();
  const members = memberIds(standing.membership).map((id): ListedMember => {
    const voter = !standing.membership.learners.includes(id);
    if (id === settings.nodeId) return { id, voter, reachable: true, rest_address: settings.restAddress };
    const heard = reports.of(id);
    if (!heard?.reachable && founding.isWaiting(id)) return { id, voter, reachable: true, rest_address: '' };
    return { id, voter, reachable: heard?.reachable ?? false, rest_address: heard?.report.restAddress ?? '' };
  });
  return { leader: shownLeaderOf(standing, founding), members };
}
