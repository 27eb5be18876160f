import type { NodeId } from '../../consensus/raft/types.ts';
import type { SlowPeriod } from '../../shared/replicated/machine.ts';
import { sampleMs, samplesToChange, slowSpeed } from './lease-clock-monitor.ts';

/** A period is recorded only if the lease clock has fallen behind real time by at least this much. */
const minLostMs = 3_000;

/**
 * A period that goes on is recorded in parts, so that the history shows it before it ends. The first part has this
 * length, and each further part is as long as all earlier parts together.
 */
const firstPartMs = 30_000;

/**
 * Runs on the leader, and finds the periods in which the lease clock was slow, for the events of the registry itself.
 * Unlike the warning of `LeaseClockMonitor`, it also counts one long pause of the process.
 */
export class SlowPeriods {
  #sample = { elapsedMs: 0, advancedMs: 0 };
  /** The part of the current period that is not recorded yet. It ends with the latest slow sample. */
  #part: { sinceMs: number; untilMs: number; lostMs: number } | null = null;
  #recordedMs = 0;
  #normalSamples = 0;
  /** The delay that each member has caused in the current part. */
  readonly #delaysMs = new Map<NodeId, number>();

  /**
   * @param slowest the member that limited the clock in this tick
   * @returns a period that is ready to be recorded, or `null`
   */
  ticked(elapsedMs: number, advancedMs: number, slowest: NodeId | null, wallMs: number): SlowPeriod | null {
    this.#sample.elapsedMs += elapsedMs;
    this.#sample.advancedMs += advancedMs;
    if (slowest !== null) this.#delaysMs.set(slowest, (this.#delaysMs.get(slowest) ?? 0) + elapsedMs - advancedMs);
    return this.#sample.elapsedMs >= sampleMs ? this.#sampled(Math.floor(wallMs)) : null;
  }

  #sampled(wallMs: number): SlowPeriod | null {
    const { elapsedMs, advancedMs } = this.#sample;
    this.#sample = { elapsedMs: 0, advancedMs: 0 };
    if (advancedMs / elapsedMs >= slowSpeed) {
      if (++this.#normalSamples < samplesToChange) return null;
      this.#recordedMs = 0;
      return this.#takePart();
    }
    this.#normalSamples = 0;
    this.#part ??= { sinceMs: Math.max(0, Math.floor(wallMs - elapsedMs)), untilMs: wallMs, lostMs: 0 };
    // The wall clock can be set back during a period.
    this.#part.untilMs = Math.max(this.#part.untilMs, wallMs);
    this.#part.lostMs += elapsedMs - advancedMs;
    const lengthMs = this.#part.untilMs - this.#part.sinceMs;
    if (lengthMs < Math.max(firstPartMs, this.#recordedMs)) return null;
    this.#recordedMs += lengthMs;
    return this.#takePart();
  }

  #takePart(): SlowPeriod | null {
    const part = this.#part;
    const [member = '', delayMs = 0] = [...this.#delaysMs].sort(([, a], [, b]) => b - a)[0] ?? [];
    this.#part = null;
    this.#delaysMs.clear();
    if (!part || part.lostMs < minLostMs) return null;
    return { sinceMs: part.sinceMs, untilMs: part.untilMs, slowest: delayMs > part.lostMs / 2 ? member : '' };
  }
}
