/**
 * Finds the instances that answer 500 or 429 while their siblings work. Each response takes constant time, however many
 * instances the service has.
 */

const windowSize = 5;
const errorsOfOutlier = 3;
const maxFailingRequests = 100;

/** Stands for an instance in `#failingAt` once a request has failed at two of them. */
const everywhere = Symbol('everywhere');

/** The latest responses of one registration. */
export class RecentResponses {
  /** One bit for each of the last five responses that count. It is set for an error. */
  #bits = 0;
  /** Whether the latest response was an error, even one that does not count. */
  hasJustFailed = false;
  isOutlier = false;

  get errors(): number {
    let count = 0;
    for (let bits = this.#bits; bits > 0; bits >>= 1) count += bits & 1;
    return count;
  }

  add(isError: boolean): void {
    this.#bits = ((this.#bits << 1) | Number(isError)) % 2 ** windowSize;
  }
}

export class OutlierDetector {
  #siblings: ReadonlySet<RecentResponses> = new Set();
  /** How many of the siblings have a recent error, and how many are outliers. */
  #withErrors = 0;
  #outliers = 0;
  /** Where each request has got an error since it last worked, with the oldest request first. */
  readonly #failingAt = new Map<string, RecentResponses | typeof everywhere>();

  /** Takes the instances that may get calls. */
  update(siblings: readonly RecentResponses[]): void {
    this.#siblings = new Set(siblings);
    this.#withErrors = 0;
    this.#outliers = 0;
    for (const each of siblings) this.#count(each, 1);
  }

  /** Whether a request has failed only at this instance so far. Another instance then shows which of the two is at fault. */
  isOnlySuspect(request: string, responses: RecentResponses): boolean {
    return this.#failingAt.size > 0 && this.#failingAt.get(request) === responses;
  }

  /**
   * Notes a response, and decides whether its instance is an outlier.
   * @param request the method, the path and the query
   */
  note(responses: RecentResponses, request: string, isError: boolean): void {
    responses.hasJustFailed = isError;
    const isBadRequest = this.#noteRequest(responses, request, isError);
    if (isBadRequest || !this.#siblings.has(responses)) return;
    this.#count(responses, -1);
    responses.add(isError);
    const others = this.#siblings.size - 1;
    const doOthersWork = others > 0 && 2 * (others - this.#withErrors) >= others;
    const hasRoom = 2 * (this.#outliers + 1) <= this.#siblings.size;
    responses.isOutlier = responses.errors >= errorsOfOutlier && doOthersWork && hasRoom;
    this.#count(responses, 1);
  }

  /** @returns whether the request fails at several instances, so that its error says nothing about one of them */
  #noteRequest(responses: RecentResponses, request: string, isError: boolean): boolean {
    if (!isError) {
      if (this.#failingAt.size > 0) this.#failingAt.delete(request);
      return false;
    }
    const isCommon = (this.#failingAt.get(request) ?? responses) !== responses;
    this.#failingAt.delete(request);
    this.#failingAt.set(request, isCommon ? everywhere : responses);
    const [oldest = ''] = this.#failingAt.keys();
    if (this.#failingAt.size > maxFailingRequests) this.#failingAt.delete(oldest);
    return isCommon;
  }

  #count({ errors, isOutlier }: RecentResponses, sign: 1 | -1): void {
    if (errors > 0) this.#withErrors += sign;
    if (isOutlier) this.#outliers += sign;
  }
}
