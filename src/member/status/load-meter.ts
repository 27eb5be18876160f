import type { CommandResult } from '../../shared/replicated/machine.ts';

/** The load figures cover this many seconds. */
const coveredSeconds = 5;

/**
 * The heartbeat rate is averaged over this time, which is the default heartbeat interval. Over a shorter time, the rate
 * of a small registry would fluctuate.
 */
const heartbeatSeconds = 10;

/**
 * Durations are counted in buckets whose bounds differ by this factor, so that thousands of samples take little memory.
 */
const classFactor = 1.05;

const slowestShare = 0.01;

/** A histogram of durations in milliseconds, with logarithmic buckets. */
class Times {
  readonly #counts = new Map<number, number>();

  add(ms: number): void {
    const timeClass = Math.round(Math.log(Math.max(ms, 0.001)) / Math.log(classFactor));
    this.#counts.set(timeClass, (this.#counts.get(timeClass) ?? 0) + 1);
  }

  /** Returns the 99th percentile of all given histograms together; `null` if they are empty. */
  static slow(all: readonly Times[]): number | null {
    const counts = all.flatMap((times) => [...times.#counts]).sort(([a], [b]) => b - a);
    let slower = slowestShare * counts.reduce((sum, [, count]) => sum + count, 0);
    for (const [timeClass, count] of counts) {
      slower -= count;
      if (slower < 0) return Number((classFactor ** timeClass).toPrecision(2));
    }
    return null;
  }
}

class Period {
  readonly beganMs: number;
  heartbeats = 0;
  writes = 0;
  readonly commits = new Times();
  readonly syncs = new Times();
  readonly delays = new Times();

  constructor(beganMs: number) {
    this.beganMs = beganMs;
  }
}

/** Measures the load of this member over the last seconds. */
export class LoadMeter {
  /** The counts of the last seconds, one period for each second, with the oldest first. */
  #periods: readonly Period[];
  #current: Period;

  constructor(nowMs: number) {
    this.#current = new Period(nowMs);
    this.#periods = [this.#current];
  }

  /**
   * Counts a write that was submitted through this member and has now been applied here.
   * @param durationMs the time since the write was submitted
   */
  written(result: CommandResult, durationMs: number): void {
    if (result.type === 'heartbeats') this.#current.heartbeats += result.leases.length;
    // A sync renews its source all the time, and its changes were made in another system or region.
    else if (result.type !== 'source-changed') this.#current.writes++;
    this.#current.commits.add(durationMs);
  }

  synced(durationMs: number): void {
    this.#current.syncs.add(durationMs);
  }

  delayed(delayMs: number): void {
    this.#current.delays.add(delayMs);
  }

  /** Returns the current load figures, and begins a new period. Call it once a second. */
  take(nowMs: number) {
    const perSecond = (covered: readonly Period[], count: (period: Period) => number) => {
      const seconds = Math.max(1, (nowMs - (covered[0]?.beganMs ?? nowMs)) / 1_000);
      return Number((covered.reduce((sum, period) => sum + count(period), 0) / seconds).toFixed(1));
    };
    const all = this.#periods;
    const periods = all.slice(-coveredSeconds);
    this.#current = new Period(nowMs);
    this.#periods = [...all, this.#current].slice(-heartbeatSeconds);
    return {
      heartbeats_per_second: perSecond(all, ({ heartbeats }) => heartbeats),
      writes_per_second: perSecond(periods, ({ writes }) => writes),
      commit_ms: Times.slow(periods.map(({ commits }) => commits)),
      sync_ms: Times.slow(periods.map(({ syncs }) => syncs)),
      event_loop_delay_ms: Times.slow(periods.map(({ delays }) => delays)),
    };
  }
}
