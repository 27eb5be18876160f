/** A way in which a promise was broken. */
export interface Breach {
  /** The number of the promise and a stable name, such as `4-false-alarm`. */
  readonly check: string;
  readonly message: string;
  readonly atMs: number;
}

/** Collects what happened in a day, and what the reports said about it. */
export class Story {
  /** The first breach of each check. The day goes on after a breach, so that one fault does not hide another. */
  readonly breaches: Breach[] = [];
  /** How often each check has applied. A check that never applies shows nothing. */
  readonly counts: Record<string, number> = {};
  /** Whether each good rollout has succeeded in its time, by the time of its beginning. */
  readonly rollouts = new Map<number, boolean>();
  readonly #clock: { readonly nowMs: number };
  readonly #entries: { readonly atMs: number; readonly text: string }[] = [];

  constructor(clock: { readonly nowMs: number }) {
    this.#clock = clock;
  }

  tell(text: string, atMs = this.#clock.nowMs): void {
    this.#entries.push({ atMs, text });
  }

  /** @param message says what is wrong if the check does not hold */
  expect(check: string, holds: boolean, message: string, atMs = this.#clock.nowMs): void {
    this.counts[check] = (this.counts[check] ?? 0) + 1;
    if (holds || this.breaches.some((each) => each.check === check)) return;
    this.breaches.push({ check, message, atMs });
    this.tell(`BROKEN ${check}: ${message}`, atMs);
  }

  get text(): string {
    return this.#entries
      .toSorted((one, other) => one.atMs - other.atMs)
      .map(({ atMs, text }) => `${`${Math.floor(atMs / 1_000)}s`.padEnd(6)}${text.replaceAll('\n', '\n        ')}\n`)
      .join('');
  }
}
