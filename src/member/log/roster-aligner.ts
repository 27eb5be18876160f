import type { NodeId } from '../../consensus/raft/types.ts';
import type { MemberReport } from '../../consensus/transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';
import { isUpToDate, type ReplicatedLog } from './replicated-log.ts';

/** Members report once a second. A difference counts once it has lasted this long, so that all of them were heard. */
const differenceMs = 2_500;

/** The pause between two rounds doubles while the difference lasts, as it does if two releases have different rules. */
const minPauseMs = 5_000;
const maxPauseMs = 600_000;

const writeTimeoutMs = 1_000;

/** Other rosters remember `less` or `more` departures than those of this member. The lower id wins a tie. */
type Comparison = 'equal' | 'less' | 'more';

/**
 * Makes the rosters of all members equal again. They can differ after an upgrade, and after one of them has begun again.
 * Each member reports a summary of its rosters. If they differ, a member writes its rosters into the log, one part each
 * second, and all members take them over at the same entry. The rosters of a majority of the voters win. Without such a
 * majority, those that remember the most departures win. The leader has no priority, because it may have lost an alarm.
 */
export class RosterAligner {
  readonly #context: MemberContext;
  readonly #log: Pick<ReplicatedLog, 'write' | 'caughtUpAtMs'>;
  /** How the rosters of each other member compared with those of this member, in its latest comparable report. */
  readonly #comparisons = new Map<NodeId, { readonly result: Comparison; readonly atMs: number }>();
  /** When another member last reported that a majority has its rosters. */
  #majorityHeardMs = Number.NEGATIVE_INFINITY;
  #differsSinceMs = 0;
  #round: { part: number; readonly parts: number } | null = null;
  #pauseMs = minPauseMs;
  #nextRoundMs = 0;

  constructor(context: MemberContext, log: Pick<ReplicatedLog, 'write' | 'caughtUpAtMs'>) {
    this.#context = context;
    this.#log = log;
  }

  heard(from: NodeId, { appliedIndex, rosters, hasMajorityRosters }: MemberReport): void {
    const { state, settings, nowMs } = this.#context;
    if (hasMajorityRosters) this.#majorityHeardMs = nowMs();
    const own = state.rostersAt(appliedIndex);
    if (!own || !rosters) return;
    const remembersMore = own.bytes === rosters.bytes ? from < settings.nodeId : rosters.bytes > own.bytes;
    const difference = remembersMore ? 'more' : 'less';
    if (!this.#differs) this.#differsSinceMs = nowMs();
    this.#comparisons.set(from, { result: own.digest === rosters.digest ? 'equal' : difference, atMs: nowMs() });
  }

  /** Whether a majority of the voters has recently reported the same rosters as this member has. */
  get hasMajority(): boolean {
    const { standing, settings } = this.#context;
    const agreeing = [settings.nodeId, ...this.#membersWith('equal')];
    const { voters } = standing.membership;
    return 2 * voters.filter((id) => agreeing.includes(id)).length > voters.length;
  }

  get #differs(): boolean {
    return this.#membersWith('less').length + this.#membersWith('more').length > 0;
  }

  /** Whether the other members should take over the rosters of this member. */
  get #wins(): boolean {
    if (this.hasMajority) return true;
    return !this.#isRecent(this.#majorityHeardMs) && this.#membersWith('more').length === 0;
  }

  #membersWith(wanted: Comparison): NodeId[] {
    return [...this.#comparisons].flatMap(([id, { result, atMs }]) =>
      result === wanted && this.#isRecent(atMs) ? id : [],
    );
  }

  #isRecent(atMs: number): boolean {
    return this.#context.nowMs() - atMs <= differenceMs;
  }

  /** Call this once a second. */
  tick(): void {
    const { state, nowMs } = this.#context;
    for (const [id, { atMs }] of this.#comparisons) if (!this.#isRecent(atMs)) this.#comparisons.delete(id);
    // A member of the former release stores its kept names with its rosters, and would lose them in an alignment.
    if (!isUpToDate(this.#log.caughtUpAtMs, nowMs()) || !state.position.has.keptNames) return;
    if (!this.#round && nowMs() >= this.#nextRoundMs) this.#beginIfDue();
    const round = this.#round;
    if (!round) return;
    const command = state.alignmentOf(round.part++, round.parts);
    // If the write fails, the difference stays, and causes another round.
    if (command) this.#log.write(command, writeTimeoutMs).catch(() => {});
    if (round.part < round.parts) return;
    this.#round = null;
    this.#nextRoundMs = nowMs() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, maxPauseMs);
  }

  #beginIfDue(): void {
    const { state, facilities, nowMs } = this.#context;
    if (!this.#differs) this.#pauseMs = minPauseMs;
    if (!this.#differs || !this.#wins || nowMs() - this.#differsSinceMs < differenceMs) return;
    this.#round = { part: 0, parts: state.countRosterParts() };
    facilities.logger.info(
      { parts: this.#round.parts },
      "the members' rosters differ, so all take those of this member",
    );
  }
}
