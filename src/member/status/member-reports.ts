import type { NodeId } from '../../consensus/raft/types.ts';
import type { MemberReport } from '../../consensus/transport/transport.ts';

/** A member that sent no report for this long counts as unreachable. */
export const reachableMs = 3_500;

const keptRestarts = 10;

/**
 * Two reports agree about the sender's clock if their offsets differ by less than this. Reports are sent a second
 * apart, so two delayed reports that arrive together do not agree.
 */
const steadyMs = 500;

export interface HeardReport {
  readonly report: MemberReport;
  readonly atMs: number;
  /** The time since the report arrived; `null` for this member's own report. */
  readonly ageMs: number | null;
  /** How far the sender's clock was ahead of this member's when the report arrived. */
  readonly clockAheadMs: number;
  /** IP address of the sender. */
  readonly machine: string;
  /** The times of the sender's last few restarts. */
  readonly restartsAtMs: readonly number[];
  /** True if the report is recent enough for its sender to count as reachable. */
  readonly reachable: boolean;
}

interface Arrival {
  readonly arrivedMs: number;
  /**
   * The measured clock offset of the latest report. Unlike `clockAheadMs`, it is updated even if the report was
   * delayed.
   */
  readonly measuredMs: number;
}

interface Own {
  nowMs(): number;
  wallMs(): number;
  report(): MemberReport;
}

/** The latest report of each member. */
export class MemberReports {
  readonly #nodeId: NodeId;
  readonly #own: Own;
  readonly #others = new Map<NodeId, Omit<HeardReport, 'reachable' | 'ageMs'> & Arrival>();

  constructor(nodeId: NodeId, own: Own) {
    this.#nodeId = nodeId;
    this.#own = own;
  }

  /** Returns whether reports from the member `id` have arrived recently. */
  hears(id: NodeId): boolean {
    return id === this.#nodeId || (this.of(id)?.reachable ?? false);
  }

  heard(from: NodeId, whole: MemberReport, machine: string): void {
    // The call reports have their own store. Here they would stay long enough to reach V8's old generation.
    const report = whole.testimonies?.length ? { ...whole, testimonies: [] } : whole;
    const last = this.of(from);
    // A report without a leader from a second machine comes from a copy of the member. It is ignored, so that no client
    // is sent to the copy.
    const isCopy = last && last.machine !== machine && last.report.leaderId !== null && report.leaderId === null;
    if (isCopy && last.reachable) return;
    // After a pause or under overload, reports can be old, and the sender's clock would seem to be behind. So a clock
    // counts as further behind only if two consecutive reports agree.
    const measuredMs = report.wallMs - this.#own.wallMs();
    const isSteady = Math.abs(measuredMs - (this.#others.get(from)?.measuredMs ?? measuredMs)) < steadyMs;
    const mayBeOld = last !== null && (!last.reachable || (measuredMs < last.clockAheadMs && !isSteady));
    const clockAheadMs = mayBeOld ? last.clockAheadMs : measuredMs;
    const atMs = this.#own.nowMs();
    const hasRestarted = last !== null && report.uptimeSeconds < last.report.uptimeSeconds;
    const restartsAtMs = [...(last?.restartsAtMs ?? []), ...(hasRestarted ? [atMs] : [])].slice(-keptRestarts);
    this.#others.set(from, { report, atMs, arrivedMs: atMs, measuredMs, clockAheadMs, machine, restartsAtMs });
  }

  /** Marks a member whose process has ended as unreachable, until its next process sends a report. */
  exited(id: NodeId): void {
    const last = this.#others.get(id);
    if (last) this.#others.set(id, { ...last, atMs: Number.NEGATIVE_INFINITY });
  }

  /** Drops the reports of members that left. */
  forget(hasLeft: (id: NodeId) => boolean): void {
    for (const id of this.#others.keys()) if (hasLeft(id)) this.#others.delete(id);
  }

  get own(): HeardReport {
    const atMs = this.#own.nowMs();
    return {
      report: this.#own.report(),
      atMs,
      ageMs: null,
      clockAheadMs: 0,
      machine: '',
      restartsAtMs: [],
      reachable: true,
    };
  }

  /** Returns the latest report of a member; `null` if it has not reported since this member started. */
  of(id: NodeId): HeardReport | null {
    if (id === this.#nodeId) return this.own;
    const atMs = this.#own.nowMs();
    const heard = this.#others.get(id);
    if (!heard) return null;
    // The fields are copied one by one, because a spread is many times slower and this runs dozens of times a second.
    const { report, clockAheadMs, machine, restartsAtMs } = heard;
    return {
      report,
      atMs: heard.atMs,
      ageMs: Math.round(atMs - heard.arrivedMs),
      clockAheadMs,
      machine,
      restartsAtMs,
      reachable: atMs - heard.atMs <= reachableMs,
    };
  }

  /** The latest report of each other member, however old it is. */
  get others(): (readonly [NodeId, HeardReport])[] {
    const others: (readonly [NodeId, HeardReport])[] = [];
    for (const id of this.#others.keys()) {
      const heard = this.of(id);
      if (heard) others.push([id, heard]);
    }
    return others;
  }

  /**
   * How far this member's clock is ahead of the other members' clocks, in milliseconds, including the delay of
   * messages. The value is the median by magnitude, so a few wrong clocks elsewhere do not make this member's clock
   * look wrong.
   */
  get clockOffsetMs(): number {
    const offsets = this.others.flatMap(([, { reachable, clockAheadMs }]) => (reachable ? -clockAheadMs : []));
    offsets.sort((a, b) => Math.abs(a) - Math.abs(b));
    return offsets[Math.floor((offsets.length - 1) / 2)] ?? 0;
  }

  /**
   * The smallest heap limit among the other running members. A member that has crashed for lack of memory does not
   * count, so that it cannot block registrations.
   */
  get smallestHeapBytes(): number {
    let smallest = Number.POSITIVE_INFINITY;
    for (const { report, atMs } of this.#others.values()) {
      if (this.#own.nowMs() - atMs > reachableMs) continue;
      smallest = Math.min(smallest, report.heapLimitBytes);
    }
    return smallest;
  }
}
