import { isJoint, isMember, learnerRoleOf } from '../../src/consensus/raft/membership.ts';
import type { Membership, NodeId, RaftStatus } from '../../src/consensus/raft/types.ts';
import type { MemberRole } from '../../src/shared/model/member-role.ts';
import type { SimulatedWorld } from './world.ts';

/** What an operator gives to a new member. */
export interface Invited {
  readonly role: MemberRole;
  readonly replaces?: NodeId;
}

/** Compares the memberships that members apply with the commands of the operator. */
export class MembershipChecks {
  readonly invited = new Map<NodeId, Invited>();
  /** Members whose removal was requested, with any outcome. */
  readonly mayBeRemoved = new Set<NodeId>();
  readonly #world: SimulatedWorld;
  readonly #before = new WeakMap<object, RaftStatus>();

  constructor(world: SimulatedWorld) {
    this.#world = world;
  }

  /** @returns whether the membership of this process has changed since the last call */
  observe(process: object, status: RaftStatus): boolean {
    const before = this.#before.get(process);
    this.#before.set(process, status);
    if (!before) return false;
    const isChanged = before.membership !== status.membership;
    const problem = isChanged ? (this.#wrongMembers(status) ?? wrongStep(before, status)) : wrongCommit(before, status);
    if (problem) this.#world.violate('membership', `${status.id}: ${problem}: ${JSON.stringify(status.membership)}`);
    return isChanged;
  }

  #wrongMembers({ membership }: RaftStatus): string | null {
    const { voters } = membership;
    for (const [id, { role, replaces }] of this.invited) {
      if (role === 'replica' && voters.includes(id)) return `the replica ${id} votes`;
      if (role === 'voter' && replaces && voters.includes(id) && isMember(membership, replaces)) {
        if (!membership.votersOutgoing.includes(replaces) || voters.includes(replaces))
          return `${id} votes, and has not replaced ${replaces}`;
      }
    }
    const gone = membership.joined.map(({ id }) => id).filter((id) => !isMember(membership, id));
    const early = gone.find((id) => !this.mayBeRemoved.has(id) && !this.#hasSuccessor(id, membership));
    return early ? `${early} has left, and nobody has taken its place` : null;
  }

  #hasSuccessor(old: NodeId, membership: Membership): boolean {
    const isWaiting = (id: NodeId) => membership.learners.includes(id) && !learnerRoleOf(membership, id);
    return membership.joined.some(({ id }) => this.invited.get(id)?.replaces === old && !isWaiting(id));
  }
}

/** One entry changes the voters only by beginning a joint membership. */
function wrongStep(before: RaftStatus, { appliedIndex, snapshotIndex, membership }: RaftStatus): string | null {
  if (before.appliedIndex === 0 || appliedIndex !== before.appliedIndex + 1) return null;
  // The membership is that of a snapshot that is being installed. It can be several changes ahead.
  if (snapshotIndex > appliedIndex) return null;
  const { voters } = before.membership;
  if (voters.join() === membership.voters.join()) return null;
  const isJointStep = !isJoint(before.membership) && voters.join() === membership.votersOutgoing.join();
  return isJointStep ? null : `the voters ${voters.join()} changed without a joint membership`;
}

/** A majority of each half has what the leader commits. */
function wrongCommit(before: RaftStatus, status: RaftStatus): string | null {
  const { id: self, role, term, commitIndex, stableIndex, progress, membership } = status;
  if (role !== 'leader' || before.role !== role || before.term !== term || before.commitIndex === commitIndex)
    return null;
  const has = (id: NodeId) =>
    (id === self ? stableIndex : (progress.find((peer) => peer.id === id)?.matchIndex ?? 0)) >= commitIndex;
  const lacks = (half: readonly NodeId[]) => half.length > 0 && half.filter(has).length * 2 <= half.length;
  return [membership.voters, membership.votersOutgoing].some(lacks)
    ? `entry ${commitIndex} is committed without a majority`
    : null;
}
