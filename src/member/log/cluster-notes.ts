import { memberIds } from '../../consensus/raft/membership.ts';
import type { Membership, VoteResponse } from '../../consensus/raft/types.ts';
import type { NotedMember, OpenTermCommand } from '../../shared/replicated/machine.ts';
import type { MemberContext } from '../context/member-context.ts';
import { vouchMs } from '../context/settings.ts';

/** A shorter time without a leader is recorded only as a change of the leader. */
const shortestOutageMs = 1_000;

/**
 * Supplies the facts from which the state machine derives the events of the registry itself: who leads, how long nobody
 * did, and who the members are.
 */
export class ClusterNotes {
  readonly #context: MemberContext;
  /** The latest time, on this member's monotonic clock, at which any other voter is known to have seen a working leader. */
  #seenByVotersMs: number | null = null;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  /** How long ago this member last saw a working leader; `undefined` if it has seen none since its process started. */
  get leaderlessMs(): number | undefined {
    const ticks = this.#context.raft.status().servingAgeTicks;
    return ticks === null ? undefined : Math.max(0, Math.round(ticks * this.#context.settings.tickMs));
  }

  /** Call this before the Raft core gets the response, because the response may complete the election. */
  voteReceived({ leaderlessMs }: VoteResponse): void {
    if (leaderlessMs === undefined) return;
    const seenMs = this.#context.nowMs() - leaderlessMs;
    this.#seenByVotersMs = Math.max(this.#seenByVotersMs ?? seenMs, seenMs);
  }

  /**
   * Returns the fields that this member adds to the first command of its term.
   * @param vouched see `TermOpening`
   */
  opening(vouched: boolean): Pick<OpenTermCommand, 'leader' | 'leaderlessMs' | 'members'> {
    const { settings, raft, nowMs } = this.#context;
    const byVotersMs = this.#seenByVotersMs === null ? undefined : Math.round(nowMs() - this.#seenByVotersMs);
    const gapsMs = [this.leaderlessMs, byVotersMs].filter((gapMs) => gapMs !== undefined);
    // A cold start after a short gap means that all members of the electing majority have restarted.
    const hasRestarted = gapsMs.length === 0 || (!vouched && Math.min(...gapsMs) < vouchMs - shortestOutageMs);
    const gapMs = hasRestarted ? undefined : Math.min(...gapsMs);
    // A follower hears from a working leader only once in each heartbeat interval.
    const isShort = gapMs !== undefined && gapMs < Math.max(shortestOutageMs, 2 * settings.raftHeartbeatMs);
    return { leader: settings.nodeId, leaderlessMs: isShort ? 0 : gapMs, members: membersOf(raft.status().membership) };
  }

  /** While this member leads, it proposes a note whenever the members differ from those in the state. */
  tick(): void {
    const { raft, state } = this.#context;
    const { role, term, membership } = raft.standing();
    if (role !== 'leader' || state.position.term !== term) return;
    const members = membersOf(membership);
    if (members && JSON.stringify(members) !== JSON.stringify(state.notedMembers)) {
      this.#context.propose({ type: 'note-cluster', members });
    }
  }
}

/** Returns `undefined` during a joint change, in which a member can have two roles. */
function membersOf(membership: Membership): readonly NotedMember[] | undefined {
  if (membership.votersOutgoing.length > 0) return undefined;
  return [...memberIds(membership)].sort().map((id) => {
    const joined = membership.joined.find((each) => each.id === id);
    const role = membership.voters.includes(id) ? 'voter' : (joined?.role ?? 'learner');
    return { id, role, generation: joined?.generation ?? 0 };
  });
}
