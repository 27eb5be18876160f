import type { NodeId } from '../../raft/types.ts';
import { alignmentLevel } from '../../registry/levels.ts';
import type { MemberReport } from '../../transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';
import { isUpToDate, type ReplicatedLog } from './replicated-log.ts';

/** Members report once a second. A difference counts once it has lasted this long, so that all of them were heard. */
const differenceMs = 2_500;

/** The pause between two rounds doubles while the difference lasts, as it does if two releases have different rules. */
const minPauseMs = 5_000;
const maxPauseMs = 600_000;

const writeTimeoutMs = 1_000;

/**
 * Makes the rosters of all members equal again. They can differ after an upgrade, and after one of them has begun again.
 * Each member reports a summary of its rosters. If they differ, the member that remembers the most departures writes its
 * rosters into the log, one part each second, and all members take them over at the same entry. That need not be the
 * leader, which may be the member that has lost an alarm.
 */
export class RosterAligner {
  readonly #context: MemberContext;
  readonly #log: Pick<ReplicatedLog, 'write' | 'caughtUpAtMs'>;
  /** When a member with other rosters last reported, for those that remember less than this member, and for the others. */
  readonly #heardMs = { less: Number.NEGATIVE_INFINITY, more: Number.NEGATIVE_INFINITY };
  #differsSinceMs = 0;
  #round: { part: number; readonly parts: number } | null = null;
  #pauseMs = minPauseMs;
  #nextRoundMs = 0;

  constructor(context: MemberContext, log: Pick<ReplicatedLog, 'write' | 'caughtUpAtMs'>) {
    this.#context = context;
    this.#log = log;
  }

  heard(from: NodeId, { appliedIndex, rosters }: MemberReport): void {
    const { state, settings, nowMs } = this.#context;
    const own = state.rostersAt(appliedIndex);
    if (!own || !rosters || own.digest === rosters.digest) return;
    const remembersMore = own.bytes === rosters.bytes ? from < settings.nodeId : rosters.bytes > own.bytes;
    if (!remembersMore && !this.#hasHeard('less')) this.#differsSinceMs = nowMs();
    this.#heardMs[remembersMore ? 'more' : 'less'] = nowMs();
  }

  #hasHeard(kind: 'less' | 'more'): boolean {
    return this.#context.nowMs() - this.#heardMs[kind] <= differenceMs;
  }

  /** Call this once a second. */
  tick(): void {
    const { state, nowMs } = this.#context;
    if (state.position.featureLevel < alignmentLevel || !isUpToDate(this.#log.caughtUpAtMs, nowMs())) return;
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
    if (!this.#hasHeard('less')) this.#pauseMs = minPauseMs;
    if (!this.#hasHeard('less') || this.#hasHeard('more') || nowMs() - this.#differsSinceMs < differenceMs) return;
    this.#round = { part: 0, parts: state.countRosterParts() };
    facilities.logger.info(
      { parts: this.#round.parts },
      "the members' rosters differ, so all take those of this member",
    );
  }
}
