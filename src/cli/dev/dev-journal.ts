import { has } from '../../shared/model/advice/findings.ts';
import type { ClusterStatus } from '../../shared/model/service.ts';

/** Result of one status request to a member. */
export type StatusObservation =
  { readonly type: 'answer'; readonly status: ClusterStatus; readonly serves: boolean } | { readonly type: 'silence' };

export interface JournalLine {
  readonly kind: 'good' | 'bad' | 'plain';
  readonly text: string;
}

interface MemberView {
  state: 'starting' | 'serving' | 'silent' | 'ended';
  /** The process id of a restarted member that does not serve yet. */
  newProcessId: number | null;
  /** The leader that this member names. It is `null` unless a linearizable read has succeeded at this member. */
  leader: { readonly id: string; readonly term: number } | null;
  answeredMs: number;
  /** The problems that the member reports, since when it reports them, and whether they were printed. */
  advice: { readonly pattern: string; readonly sinceMs: number; readonly isReported: boolean };
}

/**
 * A problem is printed only after it has lasted this long, because short interruptions are normal on a busy machine.
 */
const reportAfterMs = 2_000;

/** A start counts as failed after it has made no progress for this long. */
export const slowStartMs = 15_000;

/** Turns observations of a cluster into log lines, one for each change. The caller passes the time. */
export class DevJournal {
  readonly #members: ReadonlyMap<string, MemberView>;
  readonly #startedMs: number;
  /** The members that have neither responded nor ended since the start. */
  readonly #awaited: Set<string>;
  /** The time of the start, or at which the latest member responded or ended for the first time. */
  #progressMs: number;
  #leader: string | null = null;
  #leaderlessSinceMs: number;
  #ready = false;

  constructor(memberIds: readonly string[], nowMs: number) {
    this.#startedMs = nowMs;
    this.#awaited = new Set(memberIds);
    this.#progressMs = nowMs;
    this.#leaderlessSinceMs = nowMs;
    this.#members = new Map(
      memberIds.map((id): [string, MemberView] => [
        id,
        {
          state: 'starting',
          newProcessId: null,
          leader: null,
          answeredMs: nowMs,
          advice: { pattern: '', sinceMs: nowMs, isReported: false },
        },
      ]),
    );
  }

  /** Returns the id of the current leader, or `null` if there is no leader. */
  get leader(): string | null {
    return this.#leader;
  }

  /** Whether there has been a leader since the start. */
  get ready(): boolean {
    return this.#ready;
  }

  observed(id: string, observation: StatusObservation, nowMs: number): readonly JournalLine[] {
    const member = this.#member(id);
    if (member.state === 'ended') return [];
    if (observation.type === 'silence') return [...silent(id, member, nowMs), ...this.#updateLeader(nowMs)];
    if (this.#awaited.delete(id)) this.#progressMs = nowMs;
    return [
      ...answered(id, member, observation, nowMs),
      ...advised(id, member, observation.status, this.#isStarting(nowMs), nowMs),
      ...this.#updateLeader(nowMs),
    ];
  }

  /** Records that the process of a member has ended, and returns the lines to print. */
  ended(id: string, how: string, nowMs: number): readonly JournalLine[] {
    Object.assign(this.#member(id), { state: 'ended', leader: null });
    if (this.#awaited.delete(id)) this.#progressMs = nowMs;
    return [{ kind: 'bad', text: `${id} ${how}` }, ...this.#updateLeader(nowMs)];
  }

  /** Records the new process of a member. The restart is printed later, when the member knows a leader. */
  startedAgain(id: string, processId: number | undefined): void {
    Object.assign(this.#member(id), { state: 'starting', newProcessId: processId ?? null });
  }

  #isStarting(nowMs: number): boolean {
    return (!this.#ready || this.#awaited.size > 0) && nowMs - this.#progressMs < slowStartMs;
  }

  /** If several members claim to lead, the one with the highest term is the leader. */
  #updateLeader(nowMs: number): readonly JournalLine[] {
    // The cluster is not reported as ready before its first member listens, even if the other members have elected a
    // leader. Commands and clients use the address of the first member by default.
    const [first] = this.#members.values();
    if (!this.#ready && first?.state === 'starting') return [];
    let leader: string | null = null;
    let term = -1;
    for (const [id, { leader: named }] of this.#members) {
      // A member counts as leader only if it says so itself. The exception is a leader that joined with an invitation:
      // `dev` does not poll it, and relies on its followers.
      if (!named || (named.id !== id && this.#members.has(named.id))) continue;
      if (named.term > term) [leader, term] = [named.id, named.term];
    }
    if (leader === this.#leader) return [];
    const [before, wasReady] = [this.#leader, this.#ready];
    this.#leader = leader;
    if (leader === null) {
      this.#leaderlessSinceMs = nowMs;
      return [{ kind: 'bad', text: 'no leader' }];
    }
    this.#ready = true;
    if (!wasReady)
      return [{ kind: 'good', text: `cluster ready: leader ${leader} (${inSeconds(nowMs - this.#startedMs)})` }];
    const gap = before === null ? ` (${inSeconds(nowMs - this.#leaderlessSinceMs)} without a leader)` : '';
    return [{ kind: 'good', text: `${leader} is the leader in term ${term}${gap}` }];
  }

  #member(id: string): MemberView {
    const member = this.#members.get(id);
    if (!member) throw new RangeError(`There is no member ${id}.`);
    return member;
  }
}

/**
 * `dev` adds this hint to a member's advice, which is written for production and so never suggests deleting all data.
 */
const beginAgain = 'To delete all data and begin again instead, stop this cluster, and start it with --fresh.';

function answered(
  id: string,
  member: MemberView,
  { status, serves }: Extract<StatusObservation, { type: 'answer' }>,
  nowMs: number,
): readonly JournalLine[] {
  const before = member.state;
  member.state = 'serving';
  member.answeredMs = nowMs;
  member.leader = serves && status.leader !== null ? { id: status.leader, term: status.term } : null;
  const lines: JournalLine[] = before === 'silent' ? [{ kind: 'good', text: `${id} responds again` }] : [];
  if (member.newProcessId !== null && status.leader !== null) {
    lines.push({ kind: 'good', text: `${id} restarted (process ${member.newProcessId})` });
    member.newProcessId = null;
  }
  return lines;
}

/**
 * @param isStarting holds back the advice, because members that wait for each other advise to check `--peers` and
 *   `--join`, which `dev` sets itself. Lost data is reported at once, because waiting does not repair it.
 */
function advised(
  id: string,
  member: MemberView,
  { advice: text, findings = [] }: ClusterStatus,
  isStarting: boolean,
  nowMs: number,
): readonly JournalLine[] {
  // Problems are compared by code and members, because the counts and times in their messages keep changing.
  const pattern = findings.map(({ code, members }) => [code, ...members]).join();
  if (pattern !== member.advice.pattern) member.advice = { pattern, sinceMs: nowMs, isReported: false };
  const { sinceMs, isReported } = member.advice;
  const hasLostData = has(findings, 'needs-replacement', id);
  if (text === null || isReported || nowMs - sinceMs < reportAfterMs || (isStarting && !hasLostData)) return [];
  member.advice = { pattern, sinceMs, isReported: true };
  const line: JournalLine = { kind: 'bad', text: text.startsWith(`${id} `) ? text : `${id}: ${text}` };
  return hasLostData ? [line, { kind: 'bad', text: beginAgain }] : [line];
}

function silent(id: string, member: MemberView, nowMs: number): readonly JournalLine[] {
  if (member.state !== 'serving') return [];
  if (nowMs - member.answeredMs < reportAfterMs) return [];
  member.state = 'silent';
  member.leader = null;
  return [{ kind: 'bad', text: `${id} does not respond, but its process exists` }];
}

function inSeconds(durationMs: number): string {
  return `${(durationMs / 1_000).toFixed(1)} s`;
}
