import type { Entry, HardState } from '../raft/types.ts';
import type { LogPositions } from './log-positions.ts';

/*
 * These functions validate a write against the stored state before any of it reaches the disk. A member with a bug then
 * stops, instead of storing data that its next start would refuse.
 */

function refuse(reason: string): never {
  throw new RangeError(`This write is not stored: ${reason}.`);
}

/**
 * @throws RangeError when the term or the commit index would fall, or a vote would change within its term (vote retention on
 * step-down)
 */
export function checkHardState(stored: HardState, next: HardState): void {
  if (next.term < stored.term) refuse(`the term would fall from ${stored.term} to ${next.term}`);
  if (next.term === stored.term && stored.votedFor !== null && next.votedFor !== stored.votedFor) {
    refuse(`the vote of term ${next.term} would go from ${stored.votedFor} to ${next.votedFor}`);
  }
  if (next.commitIndex < stored.commitIndex) {
    refuse(`the commit index would fall from ${stored.commitIndex} to ${next.commitIndex}`);
  }
}

/**
 * @param term the term of the hard state that is stored with the entries
 * @throws RangeError if the entries leave a gap, replace committed entries (truncation without conflict), or have terms
 *   that decrease or exceed `term`
 */
export function checkEntries(log: LogPositions, committedIndex: number, term: number, entries: readonly Entry[]): void {
  const [first] = entries;
  if (!first) return;
  if (first.index <= committedIndex) refuse(`entry ${first.index} is committed and would be replaced`);
  const before = log.termAt(first.index - 1);
  if (before === null) refuse(`entry ${first.index} would leave a gap after entry ${log.last.index}`);
  let last = { index: first.index - 1, term: before };
  for (const entry of entries) {
    if (entry.index !== last.index + 1) refuse(`entry ${entry.index} would directly follow entry ${last.index}`);
    if (entry.term < last.term) refuse(`the term would fall from ${last.term} to ${entry.term} at ${entry.index}`);
    last = entry;
  }
  if (last.term > term) refuse(`entry ${last.index} is of term ${last.term}, and the stored term is ${term}`);
}
