import type { Logger } from 'pino';
import { isJoint, isMember, memberIds } from '../raft/membership.ts';
import type { JoinedMember, Membership, NextMembership, NodeId, RaftCore, RaftStatus } from '../raft/types.ts';
import { isAddress } from '../transport/address.ts';
import { RepeatedReasons } from '../transport/repeated-reasons.ts';
import type { OperatorRequest } from '../transport/transport.ts';

/** A learner with fewer missing entries than this can vote without delaying writes. */
const maxMissingEntries = 1_000;

export interface MembershipHost {
  readonly core: Pick<RaftCore, 'changeMembership' | 'transferLeadership' | 'status'>;
  /** Whether a founder has or had this name. */
  isFounder(id: NodeId): boolean;
  /** Otherwise the member stops as soon as it has the log. */
  canApplyLog(id: NodeId): boolean;
  /** Adds an entry to the log that changes nothing. */
  writeEntry(): void;
}

/**
 * Changes who takes part, while this member leads. Members that join first receive the log without a vote, so that a slow or
 * wrongly configured one cannot stop the others.
 */
export class MembershipKeeper {
  readonly #host: MembershipHost;
  readonly #logger: Logger;
  /** A refused member asks again and again, and may use any number of names. */
  readonly #refusals = new RepeatedReasons();
  /** Commit indexes at the last two ticks, which are a second apart. */
  #committed = { earlier: 0, last: 0 };

  constructor(host: MembershipHost, logger: Logger) {
    this.#host = host;
    this.#logger = logger;
  }

  /** Adds a member, or takes on its new address. Repeated until the member has learned of it. */
  join(peer: JoinedMember): void {
    const status = this.#host.core.status();
    const { membership } = status;
    if (status.role !== 'leader' || isJoint(membership)) return;
    const { id, incarnation, address } = peer;
    const known = membership.joined.find((each) => each.id === id);
    const isUsed = known ? known.incarnation !== incarnation || !isMember(membership, id) : this.#host.isFounder(id);
    if (isUsed || !isAddress(address)) {
      const reason = isUsed ? 'its name was used before' : 'its address in its --peers is not a HOST:PORT';
      if (this.#refusals.isDue(reason)) this.#logger.warn({ peer: id, address, reason }, 'refused a new member');
      return;
    }
    if (known?.address === address) return;
    const others = membership.joined.filter((each) => each !== known);
    const joined = [...others, peer].sort((one, other) => (one.id < other.id ? -1 : 1));
    const learners = known ? membership.learners : [...membership.learners, id];
    this.#change(membership, { learners, joined }, `${known ? 'new address of' : 'adding'} ${id} at ${address}`);
  }

  /** Lets learners vote that have received almost the whole log. */
  tick(): void {
    const status = this.#host.core.status();
    const { membership, progress, commitIndex } = status;
    this.#committed = { earlier: this.#committed.last, last: commitIndex };
    if (status.role !== 'leader' || membership.learners.length === 0 || isJoint(membership)) return;
    const ready = progress.flatMap(({ id, mode, recentlyActive, matchIndex }) => {
      const isLevel = mode === 'replicate' && recentlyActive && status.lastIndex - matchIndex < maxMissingEntries;
      return isLevel && membership.learners.includes(id) && this.#host.canApplyLog(id) ? [id] : [];
    });
    if (ready.length === 0 || !canLoseNewVoter(membership.voters, this.#working(membership.voters, status), ready))
      return;
    const learners = membership.learners.filter((id) => !ready.includes(id));
    const verb = ready.length === 1 ? 'votes' : 'vote';
    const voters = [...membership.voters, ...ready];
    this.#change(membership, { learners, voters }, `${ready.join(' and ')} ${verb} from now on`);
  }

  /** Does what an operator asks for, if it is possible now. The operator's member asks again until it is done. */
  request({ remove, lead, join }: OperatorRequest): void {
    if (join) {
      this.join(join);
      return;
    }
    const status = this.#host.core.status();
    if (status.role !== 'leader') return;
    if (remove && !isMember(status.membership, remove)) this.#host.writeEntry();
    if (problemWith({ remove, lead }, status.membership) !== null) return;
    if (lead) {
      // Nothing can be written until it leads, so it has to run and to have the latest entries.
      const isReady = status.progress.some((p) => p.id === lead && p.recentlyActive && p.mode === 'replicate');
      if (isReady && this.#working([lead], status).length > 0) this.#host.core.transferLeadership(lead);
    } else if (this.#isSafeWithout(remove, status)) {
      const successor = remove === status.id ? successorOf(status) : null;
      // Without a leader, writes would wait for an election timeout. The successor is asked next.
      if (successor !== null) this.#host.core.transferLeadership(successor);
      else this.#remove(remove, status.membership);
    }
  }

  /** Whether a majority of the other voters works, so that the cluster continues without this one. */
  #isSafeWithout(id: NodeId, status: RaftStatus): boolean {
    const others = status.membership.voters.filter((each) => each !== id);
    return this.#working(others, status).length * 2 > others.length;
  }

  /** Those that respond and store entries. A member whose disk hangs still responds to heartbeats, and leads for some seconds. */
  #working(ids: readonly NodeId[], { id: self, stableIndex, progress }: RaftStatus): readonly NodeId[] {
    const working = progress.filter((peer) => peer.recentlyActive && peer.matchIndex >= this.#committed.earlier);
    const isStoring = stableIndex >= this.#committed.earlier;
    return ids.filter((id) => (id === self ? isStoring : working.some((peer) => peer.id === id)));
  }

  #remove(id: NodeId, membership: Membership): void {
    const without = (ids: readonly NodeId[]) => ids.filter((each) => each !== id);
    const next = { voters: without(membership.voters), learners: without(membership.learners) };
    this.#change(membership, next, `removing ${id}`);
  }

  #change({ voters, learners, joined }: Membership, change: Partial<NextMembership>, what: string): void {
    const result = this.#host.core.changeMembership({ voters, learners, joined, ...change });
    if (result === 'begun') this.#logger.info(`changing the members of the cluster: ${what}`);
  }
}

/** Who can lead in place of this leader; `null` if this member does not lead, or nobody else can. */
export function successorOf({ role, progress }: RaftStatus): NodeId | null {
  if (role !== 'leader') return null;
  const ready = progress.filter((peer) => peer.recentlyActive && peer.mode === 'replicate' && !peer.learner);
  const [first, ...others] = ready;
  return first ? others.reduce((best, peer) => (peer.matchIndex > best.matchIndex ? peer : best), first).id : null;
}

/**
 * Whether the cluster still works if one of the new voters fails at once, for example because it has no volume. If a voter is
 * missing already, one more could leave too few to remove either of them. A member that is alone has to take the risk.
 */
export function canLoseNewVoter(
  voters: readonly NodeId[],
  active: readonly NodeId[],
  added: readonly NodeId[],
): boolean {
  return voters.length === 1 || (active.length + added.length - 1) * 2 > voters.length + added.length;
}

/** Why a request cannot be carried out with these members; `null` if it can. */
export function problemWith(
  { remove, lead }: Pick<OperatorRequest, 'remove' | 'lead'>,
  membership: Membership,
): string | null {
  const id = remove || lead;
  if (!isMember(membership, id)) {
    return `There is no member "${id}". The members are ${memberIds(membership).join(', ')}.`;
  }
  if (lead && !membership.voters.includes(lead))
    return `${lead} cannot lead, because it does not vote yet. Try again later.`;
  if (remove && membership.voters.every((each) => each === remove)) {
    return `${remove} is the only voting member. To end the cluster, stop it.`;
  }
  return null;
}
