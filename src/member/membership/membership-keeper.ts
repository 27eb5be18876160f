import type { Logger } from 'pino';
import { generationOf, isJoint, isMember, learnerRoleOf, memberIds } from '../../consensus/raft/membership.ts';
import type {
  Founder,
  JoinedMember,
  Membership,
  NextMembership,
  NodeId,
  RaftStatus,
} from '../../consensus/raft/types.ts';
import { isAddress } from '../../consensus/transport/address.ts';
import { RepeatedReasons } from '../../consensus/transport/grpc/repeated-reasons.ts';
import type { OperatorRequest } from '../../consensus/transport/transport.ts';
import { formatList } from '../../shared/base/text/formats.ts';
import type { Finding } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { MemberRole } from '../../shared/model/member-role.ts';
import type { MemberContext, Reports } from '../context/member-context.ts';
import { isRaised } from '../context/running-level.ts';
import type { FoundingDriver } from './founding-driver.ts';
import { directoriesOf } from './known-members.ts';
import type { LevelKeeper } from './level-keeper.ts';
import { keyOf, PeerAbsences } from './peer-absences.ts';

/** A learner that lacks fewer entries than this can become a voter without delaying writes. */
const maxMissingEntries = 1_000;

/**
 * A data directory that responded within this time is not lost, so the rejoining process is a duplicate of its name.
 */
const lostAfterMs = 3_000;

interface MembershipParts {
  readonly reports: Reports;
  readonly founding: Pick<FoundingDriver, 'founders'>;
  readonly levels: Pick<LevelKeeper, 'canApplyLog'>;
}

/**
 * Changes the cluster's membership while this member leads. A joining member first receives the log as a learner, so
 * that a slow or misconfigured member cannot stop the others.
 */
export class MembershipKeeper {
  readonly #context: MemberContext;
  readonly #parts: MembershipParts;
  readonly #logger: Logger;
  /** Suppresses repeated log lines, because a refused member keeps asking, and may use any number of names. */
  readonly #refusals = new RepeatedReasons();
  /** Commit indexes at the last two ticks, which are a second apart. */
  #committed = { earlier: 0, last: 0 };
  readonly #absences = new PeerAbsences();

  /**
   * The index of the first entry after an operator asked to remove a voter, by voter. A record expires within 3
   * seconds.
   */
  readonly #probes = new Map<string, { readonly index: number; ticks: number }>();

  constructor(context: MemberContext, parts: MembershipParts) {
    this.#context = context;
    this.#parts = parts;
    this.#logger = context.facilities.logger;
  }

  /**
   * Adds a member, or records its new address. The member repeats its request until it sees the change.
   * @param lostDirectory the incarnation of the data directory that a rejoining member has lost
   */
  join(peer: JoinedMember, lostDirectory?: string): void {
    const status = this.#context.raft.status();
    const { membership } = status;
    if (status.role !== 'leader' || isJoint(membership)) return;
    const { id, incarnation, address } = peer;
    const known = membership.joined.find((each) => each.id === id);
    const earlier = directoriesOf(this.#parts.founding.founders, membership).find(
      (each) => each.id === id,
    )?.incarnation;
    // The request must name the current directory, so that a delayed request cannot replace that directory's successor.
    const rejoins = earlier !== undefined && earlier === lostDirectory;
    const isNew = earlier === undefined;
    const isUsed = !isNew && (!isMember(membership, id) || (earlier !== incarnation && !rejoins));
    const reason = isUsed ? 'its name was used before' : this.#problemWith(peer);
    if (reason !== null) {
      if (this.#refusals.isDue(reason)) this.#logger.warn({ peer: id, address, reason }, 'refused a new member');
      return;
    }
    if (rejoins) {
      this.#rejoin(peer, status);
      return;
    }
    if (known?.address === address && !known.isConfigured) return;
    const change = isNew ? { incarnation, address, role: peer.role } : { address, isConfigured: undefined };
    const joined = this.#joinedWith({ joined: this.#joinedWithFounders(membership) }, id, change);
    const learners = isNew ? [...membership.learners, id] : membership.learners;
    this.#change(membership, { learners, joined }, `${isNew ? 'adding' : 'new address of'} ${id} at ${address}`);
  }

  /** Returns why a member cannot join, or `null` if it can. */
  #problemWith({ id, address, role }: JoinedMember): string | null {
    if (id === '') return 'it has no name';
    if (!isAddress(address)) return 'its own address in --peers is not of the form HOST:PORT';
    if (role !== undefined && role !== 'standby' && role !== 'replica') return 'its role is unknown';
    return null;
  }

  /**
   * Takes the next step of a rejoin. First the lost directory gives up its vote, and then the new directory gets the
   * name. Each step needs a majority without either directory. So no membership counts the votes of both, and the new
   * directory has all committed entries before it votes.
   */
  #rejoin({ id, incarnation, address }: JoinedMember, status: RaftStatus): void {
    const { membership } = status;
    if (!this.#absences.isSilent(id, lostAfterMs, status) || !this.#isSafeWithout(id, status)) return;
    if (membership.voters.includes(id)) {
      const joined = this.#joinedWith(membership, id, { role: 'returning' });
      const next = { voters: without(membership.voters, id), learners: [...membership.learners, id], joined };
      this.#change(membership, next, `${id} lost its data and does not vote`);
      return;
    }
    const generation = generationOf(membership, id) + 1;
    const joined = this.#joinedWith(membership, id, { incarnation, address, generation, isConfigured: undefined });
    this.#change(membership, { joined }, `${id} rejoins with a new data directory`);
  }

  /**
   * Returns `joined` with the founders' addresses added. A founder that is offline now does not learn of new members,
   * and later they may be the only members that can contact it.
   */
  #joinedWithFounders(membership: Membership): readonly JoinedMember[] {
    let { joined } = membership;
    for (const { id } of this.#parts.founding.founders) {
      const address = this.#context.settings.peers?.get(id);
      if (!address || !isMember(membership, id) || joined.some((each) => each.id === id && each.address)) continue;
      joined = this.#joinedWith({ joined }, id, { address, isConfigured: true });
    }
    return joined;
  }

  /** Returns `joined` with a change to one member. A founder gets its element in the list with its first change. */
  #joinedWith(
    { joined }: Pick<Membership, 'joined'>,
    id: NodeId,
    change: Partial<JoinedMember>,
  ): readonly JoinedMember[] {
    const incarnation = this.#parts.founding.founders.find((each) => each.id === id)?.incarnation ?? '';
    const before = joined.find((each) => each.id === id) ?? { id, incarnation, address: '' };
    const others = joined.filter((each) => each !== before);
    return [...others, { ...before, ...change }].sort((one, other) => (one.id < other.id ? -1 : 1));
  }

  /**
   * Promotes learners that have almost the whole log, and lets standbys replace lost voters. It is called once a
   * second.
   */
  tick(): void {
    const status = this.#context.raft.status();
    const { membership, progress, commitIndex } = status;
    this.#committed = { earlier: this.#committed.last, last: commitIndex };
    for (const [key, probe] of this.#probes) if (++probe.ticks >= 3) this.#probes.delete(key);
    this.#absences.tick(status);
    if (status.role !== 'leader' || membership.learners.length === 0 || isJoint(membership)) return;
    // A small lag is not enough: in a quiet cluster, a learner with a hanging disk lags by few entries for a long time.
    const working = this.#working(membership.learners, status);
    const caughtUp = progress.flatMap(({ id, mode, matchIndex }) => {
      const isUpToDate = mode === 'replicate' && status.lastIndex - matchIndex < maxMissingEntries;
      return isUpToDate && working.includes(id) && this.#parts.levels.canApplyLog(id) ? [id] : [];
    });
    const ready: NodeId[] = [];
    for (const id of caughtUp) {
      const old = this.#parts.reports.replacedBy(id);
      if (old === null) continue;
      if (isMember(membership, old)) {
        if (this.#replace(old, id, status)) return;
      } else if (votesSoon(membership, id) && this.#mayVote(id, old, ready, membership)) {
        // If the replaced member had no vote, the new member inherits its role instead of becoming a voter.
        const hadNoVote = isNewLearner(membership, id) && memberRoleOf(membership, old) !== 'voter';
        if (hadNoVote && this.#replace(old, id, status)) return;
        ready.push(id);
      }
    }
    const [standby] = caughtUp.filter((id) => learnerRoleOf(membership, id) === 'standby');
    if (ready.length > 0 && canLoseNewVoter(membership.voters, this.#working(membership.voters, status), ready))
      this.#promote(ready, membership);
    else if (standby !== undefined) this.#replaceLostVoter(standby, status);
  }

  /** @param ready the learners that become voters in the same change */
  #mayVote(id: NodeId, old: NodeId, ready: readonly NodeId[], membership: Membership): boolean {
    const problem = uselessReplacement(id, membership, this.#parts.founding.founders, this.#parts.reports);
    if (problem && this.#refusals.isDue('replaces')) this.#logger.warn({ peer: id }, problem.message);
    return !problem && (old === '' || !ready.some((other) => this.#parts.reports.replacedBy(other) === old));
  }

  #promote(ready: readonly NodeId[], membership: Membership): void {
    const joined = membership.joined.map((each) => (ready.includes(each.id) ? { ...each, role: undefined } : each));
    const learners = membership.learners.filter((id) => !ready.includes(id));
    const verb = ready.length === 1 ? 'votes' : 'vote';
    const voters = [...membership.voters, ...ready];
    this.#change(membership, { learners, voters, joined }, `${formatList(ready)} ${verb} from now on`);
  }

  /** Swaps the roles of a standby and a lost voter in one change, so that the number of voters stays the same. */
  #replaceLostVoter(standby: NodeId, status: RaftStatus): void {
    const { membership } = status;
    const { replaceAfterMs = Number.POSITIVE_INFINITY } = this.#context.settings;
    const returning = membership.learners.filter((id) => learnerRoleOf(membership, id) === 'returning');
    const isLost = (id: NodeId): boolean =>
      this.#absences.isSilent(id, replaceAfterMs, status) || this.#absences.storesNothing(id, replaceAfterMs, status);
    const lost = [...returning, ...membership.voters].find(isLost);
    if (lost === undefined) return;
    const voters = [...without(membership.voters, lost), standby];
    // The other working voters must be a majority without the standby, because the standby could fail right away.
    if (this.#working(without(voters, standby), status).length * 2 <= voters.length) return;
    const learners = [...without(without(membership.learners, standby), lost), lost];
    const demoted = { joined: this.#joinedWith(membership, lost, { role: 'standby' }) };
    const joined = this.#joinedWith(demoted, standby, { role: undefined });
    const fault = this.#absences.isSilent(lost, 0, status) ? 'does not respond' : 'stores no entries';
    this.#change(membership, { voters, learners, joined }, `the standby ${standby} replaces ${lost}, which ${fault}`);
  }

  /**
   * Replaces `old` by `id` in one change, so that the number of voters stays the same.
   * @returns whether it began a membership change or a leadership transfer
   */
  #replace(old: NodeId, id: NodeId, status: RaftStatus): boolean {
    const { membership } = status;
    // Use the current role of the old member: a standby can have taken its vote since the invitation.
    const role = memberRoleOf(membership, old);
    const isReplica = memberRoleOf(membership, id) === 'replica';
    if (role !== 'voter') {
      const joined = this.#joinedWith(membership, id, isReplica ? {} : { role });
      this.#change(membership, { learners: without(membership.learners, old), joined }, `${id} replaces ${old}`);
      return true;
    }
    if (isReplica || isNewLearner(membership, old)) return false;
    const others = without(membership.voters, old);
    if (!canLoseReplacement(others, this.#working(others, status))) return false;
    const successor = old === status.id ? successorOf(status, this.#parts.reports) : null;
    if (successor !== null) this.#context.raft.transferLeadership(successor);
    else {
      const learners = without(without(membership.learners, id), old);
      const joined = this.#joinedWith(membership, id, { role: undefined });
      this.#change(membership, { learners, voters: [...others, id], joined }, `${id} replaces ${old}`);
    }
    return true;
  }

  /** Does what an operator asks for, if it is possible now. The operator's member asks again until it is done. */
  request({ remove, lead, join, lostDirectory }: OperatorRequest): void {
    if (join) {
      this.join(join, lostDirectory);
      return;
    }
    const status = this.#context.raft.status();
    if (status.role !== 'leader') return;
    if (remove && !isMember(status.membership, remove)) this.#context.propose({ type: 'advance-clock' });
    if (problemWith({ remove, lead }, status.membership) !== null) return;
    if (lead) {
      // Writes stop during a transfer, so the target must be running and have the latest entries.
      const isReady = status.progress.some((p) => p.id === lead && p.recentlyActive && p.mode === 'replicate');
      if (isReady && this.#working([lead], status).length > 0) this.#context.raft.transferLeadership(lead);
    } else if (this.#isSafeWithout(remove, status)) {
      const successor = remove === status.id ? successorOf(status, this.#parts.reports) : null;
      // A leader hands over before its own removal, so that writes need not wait for an election timeout. The repeated
      // request then reaches the successor.
      if (successor !== null) this.#handOver(successor, status);
      else if (this.#othersRunNow(remove, status)) this.#remove(remove, status.membership);
    }
  }

  /**
   * Transfers leadership before this leader's removal. A successor that is also being removed would hand the leadership
   * back. So this leader waits until its own removal is requested again, and first finishes the removals that were
   * requested meanwhile.
   */
  #handOver(successor: NodeId, status: RaftStatus): void {
    const requested = memberIds(status.membership).filter((id) => this.#probes.has(keyOf(id, status)));
    if (!requested.includes(status.id)) this.#othersRunNow(status.id, status);
    else if (requested.length === 1) this.#context.raft.transferLeadership(successor);
  }

  /**
   * Whether a majority of the remaining voters has stored an entry that is newer than the removal request. This check
   * is needed because a voter that has just failed still seems active, and a removal that loses the majority cannot be
   * undone.
   */
  #othersRunNow(id: NodeId, status: RaftStatus): boolean {
    const { membership, progress, lastIndex } = status;
    if (!membership.voters.includes(id)) return true;
    const key = keyOf(id, status);
    const index = this.#probes.get(key)?.index ?? lastIndex + 1;
    if (!this.#probes.has(key)) {
      this.#probes.set(key, { index, ticks: 0 });
      this.#context.propose({ type: 'advance-clock' });
    }
    const others = without(membership.voters, id);
    const stored = [...progress, { id: status.id, matchIndex: status.stableIndex }];
    const behind = stored.filter((each) => others.includes(each.id) && each.matchIndex < index);
    return behind.length * 2 < others.length;
  }

  /** Whether a majority of the other voters works, so that the cluster continues without this one. */
  #isSafeWithout(id: NodeId, status: RaftStatus): boolean {
    const others = without(status.membership.voters, id);
    return this.#working(others, status).length * 2 > others.length;
  }

  /**
   * Returns the members in `ids` that respond and also store entries. A member whose disk hangs still responds to
   * heartbeats, and can keep leading for some seconds.
   */
  #working(ids: readonly NodeId[], { id: self, stableIndex, progress }: RaftStatus): readonly NodeId[] {
    const working = progress.filter((peer) => peer.recentlyActive && peer.matchIndex >= this.#committed.earlier);
    const isStoring = stableIndex >= this.#committed.earlier;
    return ids.filter((id) => (id === self ? isStoring : working.some((peer) => peer.id === id)));
  }

  #remove(id: NodeId, membership: Membership): void {
    const next = { voters: without(membership.voters, id), learners: without(membership.learners, id) };
    this.#change(membership, next, `removing ${id}`);
  }

  #change({ voters, learners, joined }: Membership, change: Partial<NextMembership>, what: string): void {
    if (!isRaised(this.#context)) return;
    const result = this.#context.raft.changeMembership({ voters, learners, joined, ...change });
    if (result === 'begun') this.#logger.info(`changing the members of the cluster: ${what}`);
  }
}

const without = (ids: readonly NodeId[], id: NodeId) => ids.filter((each) => each !== id);

/** Returns the role that operators see. A learner that becomes a voter once it has caught up counts as a voter. */
export function memberRoleOf(membership: Membership, id: NodeId): MemberRole {
  const role = learnerRoleOf(membership, id);
  return role === 'standby' || role === 'replica' ? role : 'voter';
}

export function votesSoon(membership: Membership, id: NodeId): boolean {
  return membership.learners.includes(id) && memberRoleOf(membership, id) === 'voter';
}

/** Whether the member is a learner that has never voted. A voter that lost its data and is catching up is not new. */
export function isNewLearner(membership: Membership, id: NodeId): boolean {
  return membership.learners.includes(id) && !learnerRoleOf(membership, id);
}

/**
 * Explains why a learner that was invited as a replacement has no member to replace, and would be an extra voter.
 * Returns `null` if the learner may vote.
 */
export function uselessReplacement(
  id: NodeId,
  membership: Membership,
  founders: readonly Founder[],
  reports: Pick<Reports, 'replacedBy'>,
): Finding | null {
  const old = isNewLearner(membership, id) ? reports.replacedBy(id) : null;
  if (old && isNewLearner(membership, old)) return finding('replaces-learner', [id, old]);
  if (!old || isMember(membership, old)) return null;
  if (!directoriesOf(founders, membership).some((each) => each.id === old))
    return finding('replaces-unknown', [id], old);
  // A removed member may still be replaced, unless another member has already replaced it.
  const first = memberIds(membership).find(
    (each) => !isNewLearner(membership, each) && reports.replacedBy(each) === old,
  );
  return first === undefined ? null : finding('replaces-replaced', [id], old, first);
}

/** Whether the member lost its data and does not fully vote again yet. The cluster must treat it as down until then. */
export function isRejoining(membership: Membership, id: NodeId): boolean {
  if (membership.learners.includes(id)) return learnerRoleOf(membership, id) === 'returning';
  return generationOf(membership, id) > 0 && isJoint(membership) && !membership.votersOutgoing.includes(id);
}

/**
 * Picks the best voter to take over from this leader; `null` if this member does not lead, or no voter is ready.
 * Drained members come last, because they may stop soon.
 */
export function successorOf({ role, progress }: RaftStatus, reports: Pick<Reports, 'isDrained'>): NodeId | null {
  if (role !== 'leader') return null;
  const ready = progress.filter((peer) => peer.recentlyActive && peer.mode === 'replicate' && !peer.learner);
  ready.sort((one, other) => other.matchIndex - one.matchIndex);
  return (ready.find(({ id }) => !reports.isDrained(id)) ?? ready[0])?.id ?? null;
}

/**
 * Whether the cluster keeps its majority if one of the new voters fails right away, for example because it has no
 * volume. If a voter is already down, a second failure could leave too few voters to remove either. A cluster of one
 * member has to take the risk.
 */
export function canLoseNewVoter(
  voters: readonly NodeId[],
  active: readonly NodeId[],
  added: readonly NodeId[],
): boolean {
  return voters.length === 1 || (active.length + added.length - 1) * 2 > voters.length + added.length;
}

/**
 * Whether a replacement is safe now. While another voter is down, the majority must not depend on the new member.
 * @param others the voters without the member that is replaced
 */
export function canLoseReplacement(others: readonly NodeId[], active: readonly NodeId[]): boolean {
  return active.length === others.length || active.length * 2 > others.length + 1;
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
  if (lead && memberRoleOf(membership, lead) !== 'voter')
    return `${lead} cannot lead, because it is a ${memberRoleOf(membership, lead)}.`;
  if (lead && !membership.voters.includes(lead))
    return `${lead} cannot lead, because it does not vote yet. Try again later.`;
  if (remove && membership.voters.every((each) => each === remove)) {
    return `${remove} is the only voting member. To end the cluster, stop it.`;
  }
  return null;
}
