const periodMs = 60_000;

/** Limits the log lines about something that clients can cause thousands of times a second. */
export class LogLimit {
  readonly #linesPerPeriod: number;
  #periodEndsMs = 0;
  #lines = 0;
  #omitted = 0;

  constructor(linesPerMinute = 10) {
    this.#linesPerPeriod = linesPerMinute;
  }

  /** Returns `null` if this line must be omitted. Otherwise the result has the number of lines omitted since the last line. */
  take(): { readonly omitted: number | undefined } | null {
    if (performance.now() >= this.#periodEndsMs) {
      this.#periodEndsMs = performance.now() + periodMs;
      this.#lines = 0;
    }
    if (this.#lines++ >= this.#linesPerPeriod) {
      this.#omitted++;
      return null;
    }
    const omitted = this.#omitted || undefined;
    this.#omitted = 0;
    return { omitted };
  }
}
