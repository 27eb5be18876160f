import { errorText } from '../shared/base/text/error-text.ts';

/**
 * Why an origin cannot be used:
 * - `unavailable`: it does not respond, or cannot serve now.
 * - `unauthorized`: it refuses the credentials, or they lack a right.
 * - `misconfigured`: a setting of the sync is wrong.
 * - `unexpected`: it responds in a way that the sync cannot use.
 */
export type OriginFailure = 'unavailable' | 'unauthorized' | 'misconfigured' | 'unexpected';

/** The error with which every origin fails. Only the command line turns it into an exit code. */
export class OriginError extends Error {
  override readonly name = 'OriginError';
  readonly failure: OriginFailure;
  /** The hint tells the user how to fix the problem. */
  readonly hint: string | null;
  /** Whether the cause can pass without the user's help. By default, only an origin that is unavailable can return. */
  readonly canPass: boolean;

  constructor(
    message: string,
    failure: OriginFailure,
    hint: string | null = null,
    options: ErrorOptions & { readonly canPass?: boolean } = {},
  ) {
    super(message, options);
    this.failure = failure;
    this.hint = hint;
    this.canPass = options.canPass ?? failure === 'unavailable';
  }
}

/** Returns the message of an error with its hint, as one line of the log. */
export function withHint(error: unknown): string {
  const hint = error instanceof OriginError ? error.hint : null;
  return hint ? `${errorText(error)}. To fix this, ${hint}.` : errorText(error);
}
