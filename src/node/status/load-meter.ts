import type { CommandResult } from '../../model/machine.ts';

/** Seconds that the figures cover. */
const coveredSeconds = 5;

/** By default, each instance sends one in this time. Over a shorter time, those of a small registry would come and go. */
const heartbeatSeconds = 10;

/** Times are counted in classes that differ by this factor. So thousands of them a second take little memory. */
const classFactor = 1.05;

const slowestShare = 0.01;

/** Times in milliseconds: the class of each, and how many it has. */
class Times {
  readonly #counts = new Map<number, number>();

  add(ms: number): void {
    const timeClass = Math.round(Math.log(Math.max(ms, 0.001)) / Math.log(classFactor));
    this.#counts.set(timeClass, (this.#counts.get(timeClass) ?? 0) + 1);
  }

  /** The 99th percentile of all of them together; `null` without any. */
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
  /** Oldest first. */
  #periods: readonly Period[];
  #current: Period;

  constructor(nowMs: number) {
    this.#current = new Period(nowMs);
    this.#periods = [this.#current];
  }

  /** A write through this member was applied here. @param durationMs since it was submitted */
  written(result: CommandResult, durationMs: number): void {
    if (result.type === 'heartbeats') this.#current.heartbeats += result.leases.length;
    else this.#current.writes++;
    this.#current.commits.add(durationMs);
  }

  synced(durationMs: number): void {
    this.#current.syncs.add(durationMs);
  }

  delayed(delayMs: number): void {
    this.#current.delays.add(delayMs);
  }

  /** Call once a second. */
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
