import { onAbort } from '../../client/calls/ending.ts';
import { type Facilities, sleep } from '../../client/calls/facilities.ts';
import type { CallOptions } from '../../shared/model/service.ts';

export interface ProbeHost {
  /** Returns the peer region's current revision from a linearizable read. */
  revision(options: CallOptions): Promise<number>;
  /** The watch has reached a revision that was the current one a moment ago. */
  onConfirmed(): void;
  /** The last confirmation is too old, or a new whole state is arriving. */
  onLapsed(): void;
  /** The watch is behind the peer region and receives nothing, so it must be opened again. */
  onStalled(): void;
  onFailed(error: unknown): void;
}

const maxIntervalMs = 2_000;

/** The sync asks for a `progress` event after this much silence. */
export const progressSeconds = 1;

/** A confirmation counts for this many intervals, which is at most half of `unknown_after`. */
const trustedIntervals = 3;

/**
 * Finds out whether a watch is up to date. The stream alone does not show that: its events may have been delayed, or
 * its member may have lost the leader. So the probe reads the current revision, and waits until the watch has it.
 *
 * The revision also rises with changes that the watch does not deliver, such as those of the peer region's own copies.
 * The next `progress` event then reports it. If that event does not come in time, the watch
 * is opened again, which brings a `progress` event at once.
 */
export class RegionProbe {
  readonly intervalMs: number;
  readonly #facilities: Facilities;
  readonly #host: ProbeHost;
  /** The revision of the watch, or `null` while the sync has no whole state. */
  #reached: number | null = null;
  /** The revision for which the probe waits. */
  #awaited = Infinity;
  /** The number of whole states that have begun to arrive. A read says nothing about a later state. */
  #states = 0;
  #wakeUp = new AbortController();
  #cancelLapse: () => void = () => {};

  constructor(facilities: Facilities, unknownAfterMs: number, host: ProbeHost) {
    this.#facilities = facilities;
    this.#host = host;
    this.intervalMs = Math.min(maxIntervalMs, Math.ceil(unknownAfterMs / 2 / trustedIntervals));
  }

  reached(revision: number): void {
    const wasPaused = this.#reached === null;
    this.#reached = revision;
    if (wasPaused || revision >= this.#awaited) this.#wakeUp.abort();
  }

  /** Stops the probe until the next call of `reached`, because a new whole state is arriving. */
  pause(): void {
    this.#reached = null;
    this.#states++;
    this.#cancelLapse();
    this.#host.onLapsed();
  }

  async run(signal: AbortSignal): Promise<void> {
    const release = onAbort(signal, () => this.#wakeUp.abort());
    while (!signal.aborted) {
      const sentMs = this.#facilities.monotonicMs();
      const isRepeatedAtOnce = this.#reached !== null && (await this.#probe(sentMs, signal));
      const leftMs = sentMs + this.intervalMs - this.#facilities.monotonicMs();
      if (!isRepeatedAtOnce && !signal.aborted) await this.#sleep(Math.max(0, leftMs));
    }
    release();
    this.#cancelLapse();
  }

  /** @returns whether a new whole state has arrived meanwhile, which needs a read of its own */
  async #probe(sentMs: number, signal: AbortSignal): Promise<boolean> {
    const [states, before] = [this.#states, this.#reached ?? 0];
    const trustMs = trustedIntervals * this.intervalMs;
    try {
      const revision = await this.#host.revision({ timeoutMs: trustMs, signal });
      // A lower revision comes from another cluster. The next watch then gets the event `compacted`.
      if (revision < before && states === this.#states) this.#host.onStalled();
      else if (await this.#waitFor(revision, states, signal)) {
        const leftMs = sentMs + trustMs - this.#facilities.monotonicMs();
        if (leftMs <= 0) return false;
        this.#cancelLapse();
        this.#cancelLapse = this.#facilities.after(leftMs, () => this.#host.onLapsed());
        this.#host.onConfirmed();
      }
    } catch (error) {
      if (signal.aborted) return false;
      this.#host.onFailed(error);
    }
    return states !== this.#states && this.#reached !== null;
  }

  /** @returns whether the watch has reached the revision with the same whole state */
  async #waitFor(revision: number, states: number, signal: AbortSignal): Promise<boolean> {
    const isWaiting = () => !signal.aborted && states === this.#states && (this.#reached ?? 0) < revision;
    this.#awaited = revision;
    // A new watch gets more time after each stall, so that it can begin on a slow link too.
    for (let stalls = 0; isWaiting() && stalls <= trustedIntervals;) {
      const before = this.#reached;
      await this.#sleep(Math.min(progressSeconds * 1_000, this.intervalMs) + this.intervalMs * (stalls + 0.5));
      if (!isWaiting() || before !== this.#reached) continue;
      stalls++;
      this.#host.onStalled();
    }
    this.#awaited = Infinity;
    return !signal.aborted && states === this.#states && (this.#reached ?? 0) >= revision;
  }

  #sleep(delayMs: number): Promise<void> {
    this.#wakeUp = new AbortController();
    return sleep(this.#facilities, Math.ceil(delayMs), this.#wakeUp.signal);
  }
}
