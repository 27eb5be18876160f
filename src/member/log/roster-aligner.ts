import { alignmentLevel } from '../../registry/levels.ts';
import type { MemberReport } from '../../transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';

/** Members report once a second, so a difference that no report has shown for this long has ended. */
const differenceMs = 3_000;

/** The pause between two rounds doubles while the difference lasts, as it does if two releases have different rules. */
const minPauseMs = 5_000;
const maxPauseMs = 600_000;

/**
 * Makes the rosters of all members equal again. They can differ after an upgrade, and after one of them has begun again.
 * Each member reports the digest of its rosters. If one differs from the leader's, the leader writes its own rosters into
 * the log, one part each second, and all members take them over at the same entry.
 */
export class RosterAligner {
  readonly #context: MemberContext;
  #differedMs = Number.NEGATIVE_INFINITY;
  #round: { part: number; readonly parts: number } | null = null;
  #pauseMs = minPauseMs;
  #nextRoundMs = 0;

  constructor(context: MemberContext) {
    this.#context = context;
  }

  heard({ appliedIndex, rosterDigest }: MemberReport): void {
    const own = this.#context.state.rosterDigestAt(appliedIndex);
    if (own !== undefined && rosterDigest !== undefined && own !== rosterDigest)
      this.#differedMs = this.#context.nowMs();
  }

  /** Call this once a second. */
  tick(): void {
    const { raft, state, nowMs } = this.#context;
    const { role, term } = raft.standing();
    if (role !== 'leader' || state.position.term !== term || state.position.featureLevel < alignmentLevel) {
      this.#round = null;
      return;
    }
    if (!this.#round && nowMs() >= this.#nextRoundMs) this.#beginIfDifferent();
    const round = this.#round;
    if (!round) return;
    const command = state.alignmentOf(round.part++, round.parts);
    if (command) this.#context.propose(command);
    if (round.part < round.parts) return;
    this.#round = null;
    this.#nextRoundMs = nowMs() + this.#pauseMs;
    this.#pauseMs = Math.min(2 * this.#pauseMs, maxPauseMs);
  }

  #beginIfDifferent(): void {
    const { state, facilities, nowMs } = this.#context;
    if (nowMs() - this.#differedMs > differenceMs) {
      this.#pauseMs = minPauseMs;
      return;
    }
    this.#round = { part: 0, parts: state.countRosterParts() };
    facilities.logger.info(
      { parts: this.#round.parts },
      "the members' rosters differ, so they take those of the leader",
    );
  }
}
