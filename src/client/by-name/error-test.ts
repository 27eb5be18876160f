/** Decides whether an instance answers with errors while its siblings work. */

import { CusumTest, Evidence } from './cusum.ts';

const windowSize = 5;
const errorsOfOutlier = 3;

/** What one `ErrorTest` knows about one registration. */
export class ErrorHistory {
  readonly evidence = new Evidence();
  /** One bit for each of the last five responses. It is set for an error. */
  #bits = 0;

  get errors(): number {
    let count = 0;
    for (let bits = this.#bits; bits > 0; bits >>= 1) count += bits & 1;
    return count;
  }

  get hasMostlyErrors(): boolean {
    return this.errors >= errorsOfOutlier;
  }

  get hasOnlyErrors(): boolean {
    return this.errors === windowSize;
  }

  add(isError: boolean): void {
    this.#bits = ((this.#bits << 1) | Number(isError)) % 2 ** windowSize;
  }
}

export class ErrorTest {
  readonly #cusum = new CusumTest();
  #siblings = 0;
  #working = new Set<ErrorHistory>();

  /**
   * @param siblings the instances that may get calls
   * @param working those of the siblings that could take over the calls of a paused instance
   */
  update(siblings: readonly ErrorHistory[], working: readonly ErrorHistory[]): void {
    this.#siblings = siblings.length;
    this.#working = new Set(working);
    this.#cusum.update(siblings.map(({ evidence }) => evidence));
  }

  /**
   * Notes a response of one of the siblings.
   * @returns whether one more error could make the evidence enough
   */
  note(own: ErrorHistory, isError: boolean): boolean {
    own.add(isError);
    return this.#cusum.note(own.evidence, isError);
  }

  setWorking(own: ErrorHistory, isWorking: boolean): void {
    if (isWorking) this.#working.add(own);
    else this.#working.delete(own);
  }

  standsOut(own: ErrorHistory): boolean {
    const isImprobable = own.hasMostlyErrors && own.evidence.isEnough;
    const others = this.#siblings - 1;
    return isImprobable && others > 0 && 2 * this.#working.size >= others;
  }
}
