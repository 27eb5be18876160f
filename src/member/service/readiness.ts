import type { Clock } from '../../shared/base/clock.ts';
import { delay } from '../../shared/base/clock.ts';
import { adviceOf } from '../../shared/model/advice/findings.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { CallOptions, ServedOptions } from '../../shared/model/service.ts';
import type { MemberContext } from '../context/member-context.ts';
import type { MemberSettings } from '../context/settings.ts';
import { unavailable } from '../log/call-errors.ts';
import { hasUsableState, isUpToDate, type ReplicatedLog } from '../log/replicated-log.ts';
import type { FoundingState } from '../log/stored-state.ts';

/** How often a waiting request checks whether the cluster has been founded. */
const checkEveryMs = 20;

/** Lets requests wait until this member may serve them. */
export class Readiness {
  readonly #context: MemberContext;
  readonly #founding: FoundingState;
  readonly #settings: MemberSettings;
  readonly #log: ReplicatedLog;
  readonly #clock: Clock;

  constructor(context: MemberContext, founding: FoundingState, log: ReplicatedLog) {
    this.#context = context;
    this.#founding = founding;
    this.#settings = context.settings;
    this.#log = log;
    this.#clock = context.facilities.clock;
  }

  get isServing(): boolean {
    return this.#founding.isServing;
  }

  get isUpToDate(): boolean {
    return isUpToDate(this.#log.caughtUpAtMs, this.#clock.monotonicMs());
  }

  /**
   * Waits until this member belongs to a cluster.
   * @throws RegistryError with advice for the operator if that takes too long
   */
  async untilServing(options: CallOptions): Promise<void> {
    const untilMs = this.#clock.monotonicMs() + Math.min(this.timeoutMs(options), this.#settings.leaderWaitMs);
    while (!this.isServing) {
      if (this.#clock.monotonicMs() >= untilMs) {
        const reason = adviceOf(this.#founding.findings) ?? 'The cluster is not founded yet.';
        throw unavailable(reason);
      }
      await delay(this.#clock, checkEveryMs);
    }
  }

  /** Resolves when this member has applied all writes that were acknowledged before. */
  catchUp(options: CallOptions): Promise<void> {
    if (!this.isServing) return this.untilServing(options).then(() => this.catchUp(options));
    return this.#log.read(this.timeoutMs(options), this.#settings.leaderWaitMs);
  }

  /** Whether this member may respond without waiting. */
  isReady({ consistency }: ServedOptions): boolean {
    return consistency === 'stale' && this.isServing && hasUsableState(this.#log);
  }

  /** Waits until this member may respond. */
  ready(options: ServedOptions): Promise<void> {
    if (options.consistency !== 'stale') return this.catchUp(options);
    return this.untilServing(options).then(() => {
      if (hasUsableState(this.#log)) return;
      const { isFarBehind, stored } = this.#log;
      const reason = isFarBehind ? finding('far-behind', [this.#settings.nodeId]).message : stored.refusal;
      throw unavailable(reason);
    });
  }

  /** Whether stale reads get the state from this member's disk, which no leader has confirmed since the start. */
  get #isFromDisk(): boolean {
    return this.#log.caughtUpAtMs === null && this.#log.stored.isUsable;
  }

  /**
   * Returns the options for a read that asks who leads a service or holds a lock. The holder on the disk may have been
   * replaced hours ago, so such a read must be linearizable until this member has caught up.
   */
  forHolders(options: ServedOptions): ServedOptions {
    return this.#isFromDisk ? { ...options, consistency: 'linearizable' } : options;
  }

  /** See `Following.mayNameLeader`. For a service without candidates, the label `leader` is only a tag. */
  mayNameLeader(service: string): boolean {
    if (!this.#isFromDisk) return true;
    return !this.#context.state.catalog.service(service)?.hasCandidates;
  }

  /** Returns the maximum age of the data that this member reads now; `null` for a linearizable read. */
  stalenessMs({ consistency }: ServedOptions): number | null {
    if (consistency !== 'stale') return null;
    const { caughtUpAtMs, stored } = this.#log;
    return caughtUpAtMs === null ? stored.maxAgeMs : Math.ceil(this.#clock.monotonicMs() - caughtUpAtMs);
  }

  timeoutMs({ timeoutMs = this.#settings.requestTimeoutMs }: CallOptions): number {
    return Math.min(timeoutMs, this.#settings.requestTimeoutMs);
  }
}
