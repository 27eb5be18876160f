import type { NodeId } from '../../raft/types.ts';
import type { LeaseClockReport } from '../../transport/transport.ts';

const sampleMs = 1_000;

/** A slower clock is worth a warning. */
const slowSpeed = 0.75;

/** In a row, until a warning begins or ends. A single pause is one sample. */
const samplesToChange = 3;

export const normalLeaseClock: LeaseClockReport = { speed: 1, slowSinceMs: 0, heldSinceMs: 0, slowest: '' };

/** At the leader: notices that the lease clock is slow or that expiry is held, and since when. */
export class LeasePace {
  #report = normalLeaseClock;
  #elapsedMs = 0;
  #advancedMs = 0;
  /** Time that each member has cost the clock since it is slow. */
  readonly #delaysMs = new Map<NodeId, number>();
  /** Samples in a row that contradict the report, and when the first one began. */
  #contrary = { samples: 0, sinceMs: 0 };
  /** Lease time until expiry no longer counts as held. */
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

  /** An expiry was due, and was put off for `forMs` of lease time. */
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
