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

  add(isError: boolean): void {
    this.#bits = ((this.#bits << 1) | Number(isError)) % 2 ** windowSize;
  }
}

export class ErrorTest {
  readonly #cusum = new CusumTest();
  #siblings = 0;
  /** How many of the siblings have a recent error. */
  #withErrors = 0;

  /** Takes the instances that may get calls. */
  update(siblings: readonly ErrorHistory[]): void {
    this.#siblings = siblings.length;
    this.#withErrors = siblings.filter(({ errors }) => errors > 0).length;
    this.#cusum.update(siblings.map(({ evidence }) => evidence));
  }

  /**
   * Notes a response of one of the siblings.
   * @returns whether one more error could make the evidence enough
   */
  note(own: ErrorHistory, isError: boolean): boolean {
    const hadErrors = own.errors > 0;
    own.add(isError);
    this.#withErrors += Number(own.errors > 0) - Number(hadErrors);
    return this.#cusum.note(own.evidence, isError);
  }

  standsOut(own: ErrorHistory): boolean {
    const isImprobable = own.errors >= errorsOfOutlier && own.evidence.isEnough;
    const others = this.#siblings - 1;
    const working = this.#siblings - this.#withErrors;
    return isImprobable && others > 0 && 2 * working >= others;
  }
}
