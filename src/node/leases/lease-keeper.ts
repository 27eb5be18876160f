import type { Command, ExpiryItem, Instance } from '../../model/machine.ts';
import type { RaftStatus } from '../../raft/types.ts';
import { maxCommandBytes } from '../../registry/commands.ts';
import { type Deadline, deadline } from '../../registry/leases.ts';
import type { RegistryState } from '../../registry/registry-state.ts';
import type { LeaseClockReport } from '../../transport/transport.ts';
import type { MemberContext } from '../context/member-context.ts';
import { clockEntryMs, maxTickCreditMs, ticksOf } from '../context/settings.ts';
import { DeadlineWheel } from './deadline-wheel.ts';
import { LeasePace } from './lease-pace.ts';
import type { ServedTime } from './served-time.ts';

/** Expiries in one entry, and proposed in one tick: a wave of them must not block the event loop or the log. */
const maxExpiriesPerTick = 1_000;

/** Leases that are looked at in one tick, most of which have been renewed: a few milliseconds of work. */
const maxLooksPerTick = 10_000;

/** An expired lease is checked again after this, in case its expiry was refused or overtaken. */
const secondLookMs = 1_000;

/**
 * No lease is left alone for longer: one that was replaced leaves the wheel at its next look, so an instance that asks
 * for a lease of a day and registers again and again cannot fill the memory.
 */
const lookEveryMs = 60_000;

/** Leases that a new leader schedules in one tick: a few milliseconds of work. */
const maxInheritedPerTick = 10_000;

interface Leadership {
  readonly term: number;
  readonly wheel: DeadlineWheel;
  /** Leases that are not in the wheel yet, those registered last at the end; `null` when all are. */
  inherited: Iterator<Instance> | null;
  nowMs: number;
  stampedMs: number;
  ticks: number;
  readonly pace: LeasePace;
}

/**
 * Runs the cluster's lease clock while this member leads, and expires leases by it.
 *
 * The clock counts serving time only (contract, "Only serving time counts"). It goes on from the greatest stamp in
 * the log, so no two machines' clocks are ever compared, and it advances by a tick only when in that tick this leader
 * could have taken a heartbeat: its term is open, a quorum answered lately, entries come out of the log, there is room
 * for more, and the process was not stopped. Other time is not counted (leases across leader change). An outage counts
 * until it is noticed, for `maxContactAgeTicks`. Heartbeats also wait before the log, at any member, so the clock advances
 * only by the time that all members have earned (`Backlog`).
 */
export class LeaseKeeper {
  readonly #context: MemberContext;
  /** A tick counts as served if a quorum has answered, and a waiting entry was applied, within this many ticks. */
  readonly #maxContactAgeTicks: number;
  readonly #served: ServedTime;
  #leadership: Leadership | null = null;
  #overdue: number[] = [];
  #appliedIndex = 0;
  /** Ticks in which entries waited and none was applied. */
  #stalledTicks = 0;
  #isStopped = false;

  constructor(context: MemberContext, served: ServedTime) {
    this.#context = context;
    this.#served = served;
    // Three heartbeats: one may be lost, and one be under way, while the quorum is well.
    this.#maxContactAgeTicks = 3 * ticksOf(context.settings.raftHeartbeatMs, context.settings);
  }

  #propose(command: Command): void {
    this.#context.propose(command);
    this.#context.wake();
  }

  /** Lease clock for a new command's stamp, in milliseconds. */
  stampMs(state: RegistryState): number {
    if (!this.#leadership) return state.position.leaseMs;
    this.#leadership.stampedMs = this.#leadership.nowMs;
    return this.#leadership.nowMs;
  }

  /** Schedules a new lease. Every listed lease is in the wheel exactly once; renewals do not move it. */
  registered(instance: Instance): void {
    if (this.#leadership?.inherited === null) schedule(this.#leadership, instance.leaseId, deadline(instance));
  }

  /** No more time counts while this member leads. */
  stop(): void {
    this.#isStopped = true;
  }

  /** `null` if this member does not lead. */
  get report(): LeaseClockReport | null {
    return this.#leadership?.pace.report ?? null;
  }

  /** Looks that are scheduled: about as many as there are leases. */
  get scheduled(): number {
    return this.#leadership?.wheel.size ?? 0;
  }

  /** @param elapsedMs since the tick before, on this process's monotonic clock */
  tick(elapsedMs: number, raft: RaftStatus, state: RegistryState): void {
    // `state.term` follows the log: until the term's opening entry is applied, a cold start may be in it.
    if (raft.role !== 'leader' || !raft.termOpened || state.position.term !== raft.term) {
      this.#leadership = null;
      this.#overdue = [];
      return;
    }
    const moves = this.#moves(raft, state);
    const leadership = this.#leadership?.term === raft.term ? this.#leadership : this.#begin(raft.term, state);
    inherit(leadership);
    if (this.#isStopped) return;

    const contactAgeTicks = raft.quorumContactAgeTicks ?? Number.POSITIVE_INFINITY;
    // Without room for the largest heartbeat command, heartbeats may be refused.
    const cannotServe = contactAgeTicks > this.#maxContactAgeTicks || !moves || raft.roomBytes < maxCommandBytes;
    const servedMs = this.#served.take(cannotServe ? 0 : Math.min(Math.max(0, elapsedMs), maxTickCreditMs));
    leadership.pace.ticked(elapsedMs, servedMs, this.#served.slowest, this.#context.environment.clock.wallMs());
    if (cannotServe) return;
    leadership.nowMs += servedMs;
    for (const leaseId of leadership.wheel.takeDue(leadership.nowMs)) this.#overdue.push(leaseId);
    // A new leader first hears whether members have lost heartbeats.
    if (++leadership.ticks > this.#maxContactAgeTicks) this.#expireOverdue(leadership, state);
    if (leadership.nowMs - leadership.stampedMs >= clockEntryMs && needsClock(state)) {
      this.#propose({ type: 'advance-clock' });
    }
  }

  /**
   * Whether what enters the log comes out of it. A disk that hangs holds up the heartbeats of everybody while the quorum
   * still answers (leader disk stall), and an expiry must not overtake those that wait for their turn.
   */
  #moves(raft: RaftStatus, state: RegistryState): boolean {
    const stalled = state.appliedIndex < raft.lastIndex && state.appliedIndex === this.#appliedIndex;
    this.#appliedIndex = state.appliedIndex;
    this.#stalledTicks = stalled ? this.#stalledTicks + 1 : 0;
    return this.#stalledTicks <= this.#maxContactAgeTicks;
  }

  #begin(term: number, state: RegistryState): Leadership {
    const nowMs = state.position.leaseMs;
    const inherited = state.catalog.all()[Symbol.iterator]();
    const wheel = new DeadlineWheel(nowMs);
    const leadership: Leadership = { term, wheel, inherited, nowMs, stampedMs: nowMs, ticks: 0, pace: new LeasePace() };
    this.#leadership = leadership;
    this.#overdue = [];
    return leadership;
  }

  #expireOverdue(leadership: Leadership, state: RegistryState): void {
    const items: ExpiryItem[] = [];
    const { cleanMs } = this.#served;
    let looks = 0;
    for (const leaseId of this.#overdue) {
      if (looks === maxLooksPerTick || items.length === maxExpiriesPerTick) break;
      looks++;
      const entry = state.catalog.entryOfLease(leaseId);
      if (!entry) continue;
      const next = deadline(entry.instance);
      const { to, atLeaseMs, heartbeatIndex } = next;
      if (atLeaseMs <= leadership.nowMs) {
        // A lost heartbeat may have been one of this instance, so it gets a whole period without a loss.
        if (cleanMs >= next.leastMs) items.push({ leaseId, heartbeatIndex, to });
        else leadership.pace.held(secondLookMs, this.#context.environment.clock.wallMs());
        leadership.wheel.add(leaseId, leadership.nowMs + secondLookMs);
      } else schedule(leadership, leaseId, next);
    }
    this.#overdue.splice(0, looks);
    if (items.length > 0) this.#propose({ type: 'expire', term: leadership.term, items });
  }
}

/** Also while writes and removals are remembered: too many of them stop all writes that could carry the clock. */
function needsClock(state: RegistryState): boolean {
  const { requests, tombstones } = state.rememberedBytes;
  return state.catalog.size > 0 || requests > 0 || tombstones > 0;
}

/** Puts the next of the leases that this leader found into the wheel. */
function inherit(leadership: Leadership): void {
  for (let left = maxInheritedPerTick; leadership.inherited && left > 0; left--) {
    const next = leadership.inherited.next();
    if (next.done) leadership.inherited = null;
    else schedule(leadership, next.value.leaseId, deadline(next.value));
  }
}

/** A heartbeat does not move the lease in the wheel, so the next look is never later than the deadline that one could set. */
function schedule({ wheel, nowMs }: Leadership, leaseId: number, { atLeaseMs, leastMs }: Deadline): void {
  wheel.add(leaseId, Math.min(atLeaseMs, nowMs + Math.min(leastMs, lookEveryMs)));
}
