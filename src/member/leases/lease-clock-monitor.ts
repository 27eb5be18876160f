import type { NodeId } from '../../consensus/raft/types.ts';
import type { LeaseClockReport } from '../../consensus/transport/transport.ts';

export const sampleMs = 1_000;

/** The lease clock counts as slow below this share of real time. */
export const slowSpeed = 0.75;

/**
 * The warning about a slow clock begins or ends after this many consecutive samples, so a single pause does not trigger
 * it.
 */
export const samplesToChange = 3;

export const normalLeaseClock: LeaseClockReport = { speed: 1, slowSinceMs: 0, heldSinceMs: 0, slowest: '' };

/** Runs on the leader, and tracks whether and since when the lease clock is slow or expiry is suspended. */
export class LeaseClockMonitor {
  #report = normalLeaseClock;
  #elapsedMs = 0;
  #advancedMs = 0;
  /** The delay that each member has caused since the lease clock became slow. */
  readonly #delaysMs = new Map<NodeId, number>();
  /** The number of consecutive samples that contradict the current report, and when the first of them began. */
  #contrary = { samples: 0, sinceMs: 0 };
  /** The remaining time on the lease clock for which the report shows expiry as suspended. */
  #heldForMs = 0;

  get report(): LeaseClockReport {
    return this.#report;
  }

  /** @param slowest the member that limited the clock in this tick */
  ticked(elapsedMs: number, advancedMs: number, slowest: NodeId | null, wallMs: number): void {
    this.#elapsedMs += elapsedMs;
    this.#advancedMs += advancedMs;
    this.#heldForMs -= advancedMs;
    if (slowest !== null) this.#delaysMs.set(slowest, (this.#delaysMs.get(slowest) ?? 0) + elapsedMs - advancedMs);
    if (this.#elapsedMs >= sampleMs) this.#sample(wallMs);
  }

  /** Notes that a due expiry was postponed by `forMs` on the lease clock. */
  held(forMs: number, wallMs: number): void {
    this.#heldForMs = forMs + sampleMs;
    if (this.#report.heldSinceMs === 0) this.#report = { ...this.#report, heldSinceMs: Math.floor(wallMs) };
  }

  #sample(wallMs: number): void {
    const speed = this.#advancedMs / this.#elapsedMs;
    let { slowSinceMs, heldSinceMs } = this.#report;
    const isSlow = speed < slowSpeed;
    if (isSlow === (slowSinceMs !== 0)) this.#contrary.samples = 0;
    else if (this.#contrary.samples++ === 0) this.#contrary.sinceMs = Math.floor(wallMs - this.#elapsedMs);
    if (this.#contrary.samples === samplesToChange) {
      slowSinceMs = isSlow ? this.#contrary.sinceMs : 0;
      this.#contrary.samples = 0;
    }
    if (slowSinceMs === 0 && !isSlow) this.#delaysMs.clear();
    if (this.#heldForMs <= 0) heldSinceMs = 0;
    const [slowest = ''] = [...this.#delaysMs].sort(([, a], [, b]) => b - a)[0] ?? [];
    this.#report = { speed, slowSinceMs, heldSinceMs, slowest };
    this.#elapsedMs = 0;
    this.#advancedMs = 0;
  }
}
