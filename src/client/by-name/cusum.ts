/**
 * A CUSUM test (cumulative sum) of whether an instance fails more often than its siblings. It adds up the log-likelihood
 * ratio between two explanations of each response: the instance is broken, or it fails at its siblings' rate.
 */

/** A rate is a moving average over about this many responses. */
const responsesInRate = 30;

/** The rate of a broken instance. No response can tell it from siblings that fail more often. */
const brokenRate = 0.8;

/** Working siblings count as failing at this rate, so a single failure proves nothing. */
const minRate = 0.01;

/** If the siblings work, three failures in a row reach this evidence. */
const enoughEvidence = 11;
const maxEvidence = 16;

/** A smaller rate becomes 0, so that the responses of a recovered instance need no arithmetic. */
const negligibleRate = 0.0001;

/** What the test knows about one registration. */
export class Evidence {
  rate = 0;
  sum = 0;

  get isEnough(): boolean {
    return this.sum >= enoughEvidence;
  }
}

export class CusumTest {
  #siblings: ReadonlySet<Evidence> = new Set();
  #sumOfRates = 0;

  /** Takes the instances that may get calls. */
  update(siblings: readonly Evidence[]): void {
    this.#siblings = new Set(siblings);
    this.#sumOfRates = siblings.reduce((sum, { rate }) => sum + rate, 0);
  }

  /** @returns whether the instance has failed, and one more failure could make the evidence enough */
  note(own: Evidence, hasFailed: boolean): boolean {
    if (!hasFailed && own.rate === 0) return false;
    const usual = Math.min(brokenRate, Math.max(minRate, this.#rateBeside(own)));
    const step = Math.log(hasFailed ? brokenRate / usual : (1 - brokenRate) / (1 - usual));
    own.sum = Math.min(maxEvidence, Math.max(0, own.sum + step));
    const moved = own.rate + (Number(hasFailed) - own.rate) / responsesInRate;
    const rate = moved < negligibleRate ? 0 : moved;
    if (this.#siblings.has(own)) this.#sumOfRates += rate - own.rate;
    own.rate = rate;
    // The next step can be a little larger, because the siblings' rate falls meanwhile.
    return hasFailed && !own.isEnough && own.sum + 1.25 * step >= enoughEvidence;
  }

  #rateBeside(own: Evidence): number {
    const counted = Number(this.#siblings.has(own));
    return (this.#sumOfRates - counted * own.rate) / Math.max(1, this.#siblings.size - counted);
  }
}
