import type { MemberReport } from '../../consensus/transport/transport.ts';
import { upToDateMs } from './replicated-log.ts';

/** This is much longer than an election or a burst of writes delays a healthy member. */
export const farBehindMs = 10_000;

/**
 * Decides whether this member is *far behind*: the cluster works, and this member has not applied an entry that another
 * member had applied `farBehindMs` ago. Such a member serves no stale reads, because its clients can get current data
 * elsewhere. It stays far behind until it has what the others had `upToDateMs` ago, so that the state does not flap.
 *
 * The evidence comes from the members' reports and not from Raft, because reports arrive even if this member's disk
 * hangs, or if it reaches only a follower. Without such reports, this member's copy may be the best that a client can get.
 */
export class LagDetector {
  /** What working members have reported within the last `farBehindMs`, with the oldest report first. */
  readonly #recent: { readonly appliedIndex: number; readonly atMs: number }[] = [];
  /** The highest index in the reports before those. */
  #dueIndex = 0;
  #isBehind = false;

  heard({ leaderId, cutOff, appliedIndex }: MemberReport, nowMs: number): void {
    if (leaderId === null || cutOff) return;
    this.#recent.push({ appliedIndex, atMs: nowMs });
    const firstRecent = this.#recent.findIndex(({ atMs }) => nowMs - atMs < farBehindMs);
    for (const old of this.#recent.splice(0, firstRecent)) this.#dueIndex = Math.max(this.#dueIndex, old.appliedIndex);
  }

  isFarBehind(appliedIndex: number, nowMs: number): boolean {
    const latest = this.#recent.at(-1);
    const isClusterWorking = latest !== undefined && nowMs - latest.atMs <= upToDateMs;
    this.#isBehind &&= this.#recent.some((old) => nowMs - old.atMs >= upToDateMs && appliedIndex < old.appliedIndex);
    this.#isBehind ||= appliedIndex < this.#dueIndex;
    return isClusterWorking && this.#isBehind;
  }
}
