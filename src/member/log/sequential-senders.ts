/** A loop sends its next request within this time after a response. The pace adds little to a slower loop. */
const maxPauseMs = 250;

/** A sender counts as sequential when it has waited for this long in consecutive rounds that look like a loop. */
const sequentialMs = 900;

/** The wait of a round counts this many times if the sender spent most of the round waiting. */
const blockedWeight = 3;

/** After its exemption, a sender needs only this much further waiting to get the next exemption. */
const confirmationMs = 200;

/**
 * Each round of a member's only sender counts as a wait of at least this length. So a quiet member recognizes a loop
 * before it has delayed the loop.
 */
const aloneMs = 120;

/** After this time, a sequential sender waits for the pace again, which shows whether it is still sequential. */
const exemptMs = 5_000;

const forgetEveryMs = 1_000;

/** This limits the memory to a few MB. The heartbeats of further senders do not wait. */
export const maxSenders = 10_000;

interface Sender {
  /** The number of its requests that have no response yet. */
  waiting: number;
  /** The highest value of `waiting` in this round. */
  peak: number;
  previousPeak: number;
  lastArrivalMs: number;
  /** When its previous round ended. */
  answeredMs: number;
  /** The weighted time that it has waited in its latest rounds, if they look like a loop. */
  loopMs: number;
  exemptUntilMs: number;
}

/**
 * Recognizes senders that wait for their responses before they send more heartbeats, such as a script that renews its
 * instances in a loop, or a pool of such workers. Gathering gains nothing from them, and would delay each step of the
 * loop.
 *
 * A round of a sender ends when all its requests have their responses. A loop begins its next round soon, has equally
 * many requests in each round, and is silent while it waits. Independent instances at one address do that only by
 * chance, and rarely for several rounds.
 */
export class SequentialSenders {
  readonly #senders = new Map<string, Sender>();
  #forgotMs = Number.NEGATIVE_INFINITY;

  get size(): number {
    return this.#senders.size;
  }

  /** @returns whether the request may wait for the pace */
  arrived(name: string, nowMs: number): boolean {
    if (nowMs - this.#forgotMs >= forgetEveryMs) this.#forgetSilent(nowMs);
    let sender = this.#senders.get(name);
    if (!sender && this.#senders.size >= maxSenders) return false;
    if (!sender || isSilent(sender, nowMs)) {
      const never = Number.NEGATIVE_INFINITY;
      sender = {
        waiting: 0,
        peak: 0,
        previousPeak: 0,
        lastArrivalMs: nowMs,
        answeredMs: never,
        loopMs: 0,
        exemptUntilMs: never,
      };
      this.#senders.set(name, sender);
    }
    sender.peak = Math.max(sender.peak, ++sender.waiting);
    sender.lastArrivalMs = nowMs;
    return nowMs >= sender.exemptUntilMs;
  }

  answered(name: string, nowMs: number): void {
    const sender = this.#senders.get(name);
    // A request that arrived while the table was full was not counted.
    if (!sender || sender.waiting === 0 || --sender.waiting > 0) return;
    if (nowMs >= sender.exemptUntilMs) rateRound(sender, this.#senders.size === 1 ? aloneMs : 0, nowMs);
    sender.peak = 0;
    sender.answeredMs = nowMs;
  }

  #forgetSilent(nowMs: number): void {
    this.#forgotMs = nowMs;
    for (const [name, sender] of this.#senders) if (isSilent(sender, nowMs)) this.#senders.delete(name);
  }
}

function isSilent({ waiting, answeredMs }: Sender, nowMs: number): boolean {
  return waiting === 0 && nowMs - answeredMs > maxPauseMs;
}

function rateRound(sender: Sender, minMs: number, nowMs: number): void {
  const waitedMs = nowMs - sender.lastArrivalMs;
  const wasBlocked = waitedMs >= sender.lastArrivalMs - sender.answeredMs;
  const looksLikeLoop = wasBlocked || sender.peak === sender.previousPeak;
  const weight = wasBlocked ? blockedWeight : 1;
  sender.loopMs = looksLikeLoop ? sender.loopMs + weight * Math.max(waitedMs, minMs) : 0;
  sender.previousPeak = sender.peak;
  if (sender.loopMs < sequentialMs) return;
  sender.exemptUntilMs = nowMs + exemptMs;
  sender.loopMs = sequentialMs - confirmationMs;
}
