import { isMember } from '../../consensus/raft/membership.ts';
import type { NodeId } from '../../consensus/raft/types.ts';
import { delay } from '../../shared/base/clock.ts';
import { names, seeRecovery } from '../../shared/model/advice/advice-text.ts';
import { canCommit, keepsUp } from '../../shared/model/advice/commit-ability.ts';
import type { ClusterStatus, MemberStatus } from '../../shared/model/service.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { MemberContext } from '../context/member-context.ts';
import { askLeader } from './ask-leader.ts';
import type { FoundingDriver } from './founding-driver.ts';
import { problemWith } from './membership-keeper.ts';

const askEveryMs = 200;

/** The time that suffices for a report to reach another member, and for that member's report to come back. */
const exchangeOfReportsMs = 500;

interface OperatorParts {
  readonly founding: Pick<FoundingDriver, 'hasLeft'>;
  readonly registry: { catchUp(): Promise<void> };
  readonly cluster: { drained: boolean; readonly successor: NodeId | null; status(): Promise<ClusterStatus> };
}

/**
 * Carries out the requests of operators. Each method throws a RegistryError if the request is impossible, dangerous, or
 * takes too long.
 */
export class OperatorRequests {
  readonly #context: MemberContext;
  readonly #parts: OperatorParts;

  constructor(context: MemberContext, parts: OperatorParts) {
    this.#context = context;
    this.#parts = parts;
  }

  removeMember(id: NodeId): Promise<void> {
    return this.#askUntilDone({ remove: id });
  }

  transferLeader(id: NodeId): Promise<void> {
    return this.#askUntilDone({ lead: id });
  }

  /** Repeats the request to the current leader until the change is visible here, or the request times out. */
  async #askUntilDone({ remove = '', lead = '' }): Promise<void> {
    const { raft, settings } = this.#context;
    const members = await this.#members();
    // This early check is skipped if this member has just started and has not heard from all others. It also ignores
    // members that lag, because they may catch up in time, as after an election. The leader decides in both cases.
    if (remove && members.every(({ reachable, version }) => reachable || version))
      refuseLossOfQuorum(remove, members, canCommit);
    // A joining member must catch up first: in its old membership, members that joined later would seem to be removed.
    await this.#parts.registry.catchUp();
    const { membership: current } = raft.status();
    const problem = problemWith({ remove, lead }, current);
    if (problem !== null)
      throw new RegistryError(isMember(current, remove) ? 'validation_error' : 'not_found', problem);
    if (remove === raft.status().id) {
      throw new RegistryError('validation_error', `${remove} cannot confirm that it was removed. Ask another member.`);
    }
    const untilMs = this.#context.nowMs() + settings.requestTimeoutMs;
    let leftAtIndex = Number.POSITIVE_INFINITY;
    while (this.#context.nowMs() < untilMs) {
      const { membership, leaderId, appliedIndex, lastIndex } = raft.status();
      // A removal is done only when a later entry is applied. That entry proves that a majority has stored that the
      // removal is committed, and no longer needs the removed member's vote. Entries that were already in the log do
      // not.
      if (lead ? leaderId === lead : appliedIndex > leftAtIndex) return;
      if (remove && !isMember(membership, remove)) leftAtIndex = Math.min(leftAtIndex, lastIndex);
      askLeader(this.#context, { remove, lead });
      await this.#sleep(askEveryMs);
    }
    const within = `within ${settings.requestTimeoutMs / 1_000} s`;
    // The outcome is reported as unknown, whatever the reason, because the removal may already be in the leader's log.
    const failed = lead
      ? `${lead} did not become the leader ${within}.`
      : `The removal of ${remove} was not confirmed ${within}, and may still happen.`;
    const reason = remove ? lossOfQuorum(remove, await this.#members(), keepsUp) : null;
    throw new RegistryError('outcome_unknown', `${failed} ${reason ?? 'See "chora-manifest status", and try again.'}`);
  }

  async #members(): Promise<readonly MemberStatus[]> {
    const { members } = await this.#parts.cluster.status();
    // A removed member receives no reports, so all other members would wrongly seem to be stopped.
    return this.#parts.founding.hasLeft(this.#context.settings.nodeId) ? [] : members;
  }

  /**
   * Marks this member as drained for maintenance, or removes the mark. After an error, the mark is unchanged.
   * @param report sends this member's report to the others
   */
  async drain(isDrained: boolean, report: () => void): Promise<void> {
    const { cluster } = this.#parts;
    const set = (drained: boolean) => {
      cluster.drained = drained;
      // The report is sent at once, because the operator may drain the next member before the next regular report.
      report();
    };
    if (!isDrained) return set(false);
    const earlier = refuseNeededMember(await cluster.status(), () => true);
    const { drained: before } = cluster;
    set(true);
    try {
      // A tool may drain all members at once. After the reports are exchanged, members whose names sort first win.
      await this.#sleep(exchangeOfReportsMs);
      const status = await cluster.status();
      refuseNeededMember(status, (id) => id < status.node || earlier.includes(id));
      const { successor } = cluster;
      if (successor !== null) await this.transferLeader(successor);
    } catch (error) {
      set(before);
      throw error;
    }
  }

  #sleep(durationMs: number): Promise<void> {
    return delay(this.#context.facilities.clock, durationMs);
  }
}

/**
 * Refuses a drain if the cluster could not tolerate the stop of this member too. A drained member still votes, but its
 * operator was told that it can be stopped.
 * @returns the other drained voters that have priority over this member
 * @throws RegistryError
 */
function refuseNeededMember(status: ClusterStatus, goesFirst: (id: NodeId) => boolean): readonly NodeId[] {
  const { node, members, failures_tolerated } = status;
  const voters = members.filter(({ voter }) => voter);
  const others = voters.filter((each) => each.id !== node && each.drained && canCommit(each));
  const drained = others.map(({ id }) => id).filter(goesFirst);
  const isVoter = voters.some(({ id }) => id === node);
  if (isVoter && voters.length === 1) {
    throw new RegistryError(
      'validation_error',
      `${node} is the only voting member, so no other one can take over. To add one, run "chora-manifest member invite".`,
    );
  }
  if (!isVoter || drained.length === 0 || drained.length < failures_tolerated) return drained;
  throw new RegistryError(
    'validation_error',
    `The cluster needs ${node}, because ${names(drained)} ${drained.length === 1 ? 'is' : 'are'} drained. ` +
      `Finish the maintenance there, or end it with "chora-manifest member drain ${drained[0]} --undo".`,
  );
}

/** @throws RegistryError if too few voters would run with or without this member */
export function refuseLossOfQuorum(remove: NodeId, members: readonly MemberStatus[], counts = keepsUp): void {
  const reason = lossOfQuorum(remove, members, counts);
  if (reason !== null)
    throw new RegistryError(isMajorityStopped(members) ? 'service_unavailable' : 'validation_error', reason);
}

function isMajorityStopped(members: readonly MemberStatus[]): boolean {
  const voters = members.filter(({ voter }) => voter);
  const takingPart = voters.filter(({ reachable, role }) => reachable && role !== 'waiting');
  return voters.length > 0 && takingPart.length * 2 <= voters.length;
}

function lossOfQuorum(remove: NodeId, members: readonly MemberStatus[], counts: typeof keepsUp): string | null {
  const voters = members.filter(({ voter }) => voter);
  const stopped = voters.filter(({ reachable }) => !reachable);
  if (isMajorityStopped(members)) {
    if (voters.some(({ role }) => role === 'waiting')) {
      return 'Fewer than a majority of the members take part, so none can be removed. Follow the advice of "chora-manifest status".';
    }
    return (
      `Fewer than a majority of the members are running, so none can be removed. Start ${names(stopped.map(({ id }) => id))}. ` +
      `If they are lost for good, ${seeRecovery}.`
    );
  }
  const others = voters.filter(({ id }) => id !== remove);
  const missing = others.filter((member) => !counts(member));
  if (others.length === 0 || missing.length * 2 < others.length) return null;
  const remedy = missing.some(({ reachable }) => reachable)
    ? 'follow the advice of "chora-manifest status" for'
    : 'start';
  return (
    `Without ${remove}, fewer than a majority of the members would take part, and the cluster would stop. First ${remedy} ` +
    `${names(missing.map(({ id }) => id))}, or remove ${missing.length === 1 ? 'it' : 'one of them'}.`
  );
}
