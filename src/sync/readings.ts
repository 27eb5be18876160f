import { type Facilities, sleep } from '../client/calls/facilities.ts';
import { backoffMs, jittered } from '../shared/base/backoff.ts';
import { OriginError } from './origin-error.ts';
import { type SyncLog, type SyncProblem, SyncProblems } from './problems.ts';

/** The words with which the log describes the outages of one kind of origin. */
export interface OutageWording {
  problemOf(error: OriginError): SyncProblem;
  /** It is called when the origin is current again after a reading has failed. The failure of a part does not count. */
  logRecovery?(log: SyncLog): void;
}

export interface RepeatOptions {
  readonly signal: AbortSignal;
  /** The pause after a failure doubles up to this time. */
  readonly longestPauseMs: number;
  /** A routine error causes a pause like any other, but is not logged, and leaves the reading current. */
  readonly isRoutine?: (error: OriginError) => boolean;
  /** Returns the pause for which the origin has asked. It can be longer than `longestPauseMs`. */
  readonly askedPauseMs?: (error: OriginError) => number;
}

const firstPauseMs = 100;

/** One loop that reads an origin, such as a watch. It is not current before its first success. */
export class Reading {
  readonly #facilities: Facilities;
  readonly #onChange: () => void;
  #outlastsErrors: boolean;
  #isCurrent = false;
  #failure: OriginError | null = null;

  constructor(facilities: Facilities, isPart: boolean, onChange: () => void) {
    this.#facilities = facilities;
    this.#outlastsErrors = isPart;
    this.#onChange = onChange;
  }

  get isCurrent(): boolean {
    return this.#isCurrent;
  }

  /** The last error since the last success. */
  get failure(): OriginError | null {
    return this.#failure;
  }

  /** The loop has read everything, and will notice further changes. */
  succeeded(): void {
    this.#outlastsErrors = true;
    this.#set(true, null);
  }

  /** What the loop has read may be out of date, although no request has failed. */
  lapsed(): void {
    this.#set(false, this.#failure);
  }

  failed(error: OriginError): void {
    this.#set(false, error);
  }

  /**
   * Calls `attempt` again and again until the signal is aborted, with a pause after each failure.
   * @throws OriginError if it cannot pass and the reading has never succeeded. So a wrong address or token ends a sync
   * only at its start. Later, somebody may be about to repair it
   */
  async repeat(attempt: () => Promise<void>, options: RepeatOptions): Promise<void> {
    const { signal, longestPauseMs, isRoutine, askedPauseMs } = options;
    const facilities = this.#facilities;
    let failures = 0;
    while (!signal.aborted) {
      const beganMs = facilities.monotonicMs();
      try {
        await attempt();
        failures = 0;
      } catch (error) {
        if (signal.aborted) return;
        if (!(error instanceof OriginError) || !(error.canPass || this.#outlastsErrors)) throw error;
        if (!isRoutine?.(error)) this.failed(error);
        // A watch that opens and breaks at once must not shorten the pause, but one that has lasted does.
        if (facilities.monotonicMs() - beganMs > longestPauseMs) failures = 0;
        const pauseMs = jittered(backoffMs(firstPauseMs, longestPauseMs, failures++), facilities.random());
        await sleep(facilities, Math.max(pauseMs, askedPauseMs?.(error) ?? 0), signal);
      }
    }
  }

  #set(isCurrent: boolean, failure: OriginError | null): void {
    if (isCurrent === this.#isCurrent && failure === this.#failure) return;
    this.#isCurrent = isCurrent;
    this.#failure = failure;
    this.#onChange();
  }
}

/** The loops that together keep one copy of an origin up to date. A failure is logged once, even if all of them have it. */
export class Readings {
  readonly #facilities: Facilities;
  readonly #log: SyncLog;
  readonly #wording: OutageWording;
  readonly #problems: SyncProblems;
  readonly #required: Reading[] = [];
  readonly #parts: Reading[] = [];
  readonly #listeners: (() => void)[] = [];
  #hasFailed = false;

  constructor(facilities: Facilities, log: SyncLog, wording: OutageWording) {
    this.#facilities = facilities;
    this.#log = log;
    this.#wording = wording;
    this.#problems = new SyncProblems(log);
  }

  get isCurrent(): boolean {
    return this.#required.length > 0 && this.#required.every(({ isCurrent }) => isCurrent);
  }

  add(): Reading {
    const reading = new Reading(this.#facilities, false, () => this.#changed());
    this.#required.push(reading);
    return reading;
  }

  /**
   * Adds a reading without which the rest of the origin can be current, such as that of one namespace. Its failures are
   * logged and retried, and `onChange` decides what else they mean. An error of `onChange` ends its `repeat`.
   */
  addPart(onChange: () => void): Reading {
    const part = new Reading(this.#facilities, true, () => {
      onChange();
      this.#changed();
    });
    this.#parts.push(part);
    return part;
  }

  /** The listener is called whenever `isCurrent` may have changed. */
  subscribe(listener: () => void): void {
    this.#listeners.push(listener);
  }

  #changed(): void {
    const failures = [...this.#required, ...this.#parts].flatMap(({ failure }) => failure ?? []);
    this.#problems.set(
      'outage',
      failures.map((failure) => this.#wording.problemOf(failure)),
    );
    if (this.#hasFailed && this.isCurrent) this.#wording.logRecovery?.(this.#log);
    this.#hasFailed = !this.isCurrent && (this.#hasFailed || this.#required.some(({ failure }) => failure));
    for (const listener of this.#listeners) listener();
  }
}
