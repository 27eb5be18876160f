/**
 * Older releases report some cases only in the message of an error. Their wording can no longer change, and this is the
 * only file that may search it. For a new case, add an `ErrorProblem`.
 */

import { RegistryError } from '../model/errors.ts';

export function isExpiredToken({ code, problem, message }: RegistryError): boolean {
  return problem === 'token_expired' || (code === 'unauthorized' && message.startsWith('The token expired at '));
}

/** Whether a member has rejected a request for a token because the member does not know one of its rights yet. */
export function isUnknownRight(error: unknown): boolean {
  return error instanceof RegistryError && error.message.includes('Unrecognized key');
}
