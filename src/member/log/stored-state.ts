import type { NodeId } from '../../consensus/raft/types.ts';
import { adviceOf, type Finding, has } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import { formatTimestamp } from '../../state/registry/catalog/views.ts';
import type { MemberContext } from '../context/member-context.ts';
import { maxClockOffsetMs } from '../context/settings.ts';

/** A member waits this long for a leader. A normal restart finds one sooner, and so never serves old data. */
const leaderlessForMs = 5_000;

const notCaughtUp =
  'This member has not caught up with a leader since it started. Retry in a moment or ask another member.';

/** Tells whether a member belongs to a founded cluster and may serve clients, and if not, why. */
export interface FoundingState {
  readonly isServing: boolean;
  readonly findings: readonly Finding[];
}

/**
 * Decides whether a member that has not caught up with a leader since its start may serve stale reads from the state
 * that it has loaded from its disk.
 *
 * The state has every write that was committed before its last entry was stamped, so that stamp gives its age. A leader
 * writes an entry every second while any instance is registered, so an idle cluster does not look old.
 */
export class StoredState {
  readonly #context: MemberContext;
  readonly #founding: FoundingState;
  #leaderlessSinceMs: number;
  /** It stays true when a leader appears, so that the responses do not fail while this member catches up. */
  #hasWaited = false;
  /** Why this member no longer belongs to the cluster. It is kept, because the peers that reported it may stop. */
  #exclusion: string | null = null;
  #loggedCode: string | undefined;

  constructor(context: MemberContext, founding: FoundingState) {
    this.#context = context;
    this.#founding = founding;
    this.#leaderlessSinceMs = context.nowMs();
  }

  /** Call this until the member has caught up. */
  tick(): void {
    const { settings, facilities, raft, standing, state, nowMs } = this.#context;
    if (!settings.maxDiskAgeMs) return;
    if (standing.leaderId !== null) this.#leaderlessSinceMs = nowMs();
    if (!this.#hasWaited) {
      if (nowMs() - this.#leaderlessSinceMs < leaderlessForMs) return;
      // A half applied log would lack instances that are on the disk. Term 0 means that no leader has written to this
      // log: the state is then empty, or a backup.
      if (state.appliedIndex < raft.status().commitIndex || state.position.term === 0) return;
      this.#hasWaited = true;
    }
    this.#exclusion ??= exclusionIn(this.#founding.findings, settings.nodeId);
    const found = this.finding;
    if (found && found.code !== this.#loggedCode) facilities.logger.warn({ code: found.code }, found.message);
    this.#loggedCode = found?.code;
  }

  get isUsable(): boolean {
    return this.#isOffered && !this.#isFromFuture && !this.#isTooOld;
  }

  /** How old the state can be at most. Its stamp is from the leader's clock, which may have been ahead of this clock. */
  get maxAgeMs(): number {
    return Math.max(0, this.#ageMs) + maxClockOffsetMs;
  }

  /** Why the state is not usable. */
  get refusal(): string {
    return this.#exclusion ?? this.finding?.message ?? notCaughtUp;
  }

  /** Tells the operator that this member serves the state, or that the age of the state prevents that. */
  get finding(): Finding | null {
    if (!this.#isOffered) return null;
    const { settings, state } = this.#context;
    const [self, time] = [[settings.nodeId], formatTimestamp(state.position.wallMs)];
    if (this.#isFromFuture) return finding('disk-data-from-future', self, time);
    return finding(this.#isTooOld ? 'disk-data-too-old' : 'serving-from-disk', self, time, this.#ageMs);
  }

  get #isOffered(): boolean {
    return this.#hasWaited && this.#exclusion === null && this.#context.failure === null && this.#founding.isServing;
  }

  get #ageMs(): number {
    return Math.ceil(this.#context.facilities.clock.wallMs() - this.#context.state.position.wallMs);
  }

  get #isTooOld(): boolean {
    return this.#ageMs > (this.#context.settings.maxDiskAgeMs ?? 0);
  }

  /** While this member catches up, it applies new entries from a leader whose clock may be slightly ahead. */
  get #isFromFuture(): boolean {
    return this.#ageMs < (this.#context.standing.leaderId === null ? 0 : -maxClockOffsetMs);
  }
}

/** Returns the advice for a member that was removed, or whose place or cluster others have taken; otherwise `null`. */
function exclusionIn(findings: readonly Finding[], self: NodeId): string | null {
  const codes = ['removed', 'directory-superseded', 'directory-foreign', 'clusters-undecided'] as const;
  // This finding names the members of the restored cluster.
  const isOld = has(findings, 'old-members-run') && !has(findings, 'old-members-run', self);
  return isOld || codes.some((code) => has(findings, code, self)) ? adviceOf(findings) : null;
}
