import type { NodeId } from '../../raft/types.ts';
import type { MemberReport } from '../../transport/transport.ts';

/** A member that sent no report for this long counts as unreachable. */
export const reachableMs = 3_500;

const keptRestarts = 10;

/** Reports are a second apart. Two that waited and arrive together differ by more than this in their delay. */
const steadyMs = 500;

export interface HeardReport {
  readonly report: MemberReport;
  readonly atMs: number;
  /** Time since the report arrived; `null` for the own one. */
  readonly ageMs: number | null;
  /** How far the sender's clock was ahead of this member's when the report arrived. */
  readonly clockAheadMs: number;
  /** IP address of the sender. */
  readonly machine: string;
  /** When its process had started again, the last few times. */
  readonly restartsAtMs: readonly number[];
  /** Whether it is recent. */
  readonly reachable: boolean;
}

interface Arrival {
  readonly arrivedMs: number;
  /** As `clockAheadMs`, but also of a report that was delayed. */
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

  /** Whether messages of this member arrive. */
  hears(id: NodeId): boolean {
    return id === this.#nodeId || (this.of(id)?.reachable ?? false);
  }

  heard(from: NodeId, report: MemberReport, machine: string): void {
    const last = this.of(from);
    // The copy of a member has no leader. Clients must not be sent to it.
    const isCopy = last && last.machine !== machine && last.report.leaderId !== null && report.leaderId === null;
    if (isCopy && last.reachable) return;
    // The first report after a pause of this member can be as old as the pause: the sender's clock would seem to be behind.
    // So can the next ones, also under overload. A clock counts as further behind only if two reports agree.
    const measuredMs = report.wallMs - this.#own.wallMs();
    const isSteady = Math.abs(measuredMs - (this.#others.get(from)?.measuredMs ?? measuredMs)) < steadyMs;
    const mayBeOld = last !== null && (!last.reachable || (measuredMs < last.clockAheadMs && !isSteady));
    const clockAheadMs = mayBeOld ? last.clockAheadMs : measuredMs;
    const atMs = this.#own.nowMs();
    const hasRestarted = last !== null && report.uptimeSeconds < last.report.uptimeSeconds;
    const restartsAtMs = [...(last?.restartsAtMs ?? []), ...(hasRestarted ? [atMs] : [])].slice(-keptRestarts);
    this.#others.set(from, { report, atMs, arrivedMs: atMs, measuredMs, clockAheadMs, machine, restartsAtMs });
  }

  /** The process has ended. It is reachable again when the next one reports. */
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

  /** `null` if the member has not reported since this one started. */
  of(id: NodeId): HeardReport | null {
    if (id === this.#nodeId) return this.own;
    const atMs = this.#own.nowMs();
    const heard = this.#others.get(id);
    if (!heard) return null;
    // Every member calls this dozens of times a second, and a spread takes many times as long.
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

  /** Of the other members; also old ones. */
  get others(): (readonly [NodeId, HeardReport])[] {
    const others: (readonly [NodeId, HeardReport])[] = [];
    for (const id of this.#others.keys()) {
      const heard = this.of(id);
      if (heard) others.push([id, heard]);
    }
    return others;
  }

  /**
   * How far this member's clock is ahead of those of the other members, in milliseconds; includes the delay of messages.
   * When only some of them differ, their clocks are wrong and not this one: the closer half counts.
   */
  get clockOffsetMs(): number {
    const offsets = this.others.flatMap(([, { reachable, clockAheadMs }]) => (reachable ? -clockAheadMs : []));
    offsets.sort((a, b) => Math.abs(a) - Math.abs(b));
    return offsets[Math.floor((offsets.length - 1) / 2)] ?? 0;
  }

  /** Of the other members that run: one that failed for lack of memory must not stop registrations. */
  get smallestHeapBytes(): number {
    let smallest = Number.POSITIVE_INFINITY;
    for (const { report, atMs } of this.#others.values()) {
      if (this.#own.nowMs() - atMs > reachableMs) continue;
      // Members of earlier releases do not report it.
      if (report.heapLimitBytes > 0) smallest = Math.min(smallest, report.heapLimitBytes);
    }
    return smallest;
  }
}
