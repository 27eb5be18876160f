import { placeIn } from '../../base/text/saved-text.ts';

/** A mistake in HCL. The message begins with the line and the column. It never quotes the text, which can be secret. */
export class HclError extends Error {
  override readonly name = 'HclError';

  /** @param position the offset in characters, from 0 */
  constructor(text: string, position: number, problem: string) {
    super(`${placeIn(text, position)}: ${problem}`);
  }
}
