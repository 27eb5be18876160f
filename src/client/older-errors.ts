/**
 * Older releases report some cases only in the message of an error. Their wording can no longer change, and this is the
 * only file that may search it. For a new case, add an `ErrorProblem`.
 */

import { invalidField, RegistryError } from '../shared/replicated/errors.ts';

export function isExpiredToken({ code, problem, message }: RegistryError): boolean {
  return problem === 'token_expired' || (code === 'unauthorized' && message.startsWith('The token expired at '));
}

/** Whether a member has refused a request because it does not know this field, and not because of the field's value. */
export function isUnknownField(field: string, error: unknown): boolean {
  return error instanceof RegistryError && error.field === field && error.message.includes('is not a known field');
}

/** An older member would drain the instance however few instances remain, and would forget the drain of a restart. */
export function cannotGuardError(field: 'min_up' | 'restart'): RegistryError {
  const task = field === 'min_up' ? 'keep a minimum of instances up' : 'guard a restart';
  const message = `The registry runs an older release, which cannot ${task}, so nothing was drained. Upgrade the members and gateways, or force the drain.`;
  return invalidField(field, message);
}

/** Whether a member has refused a request for a token because the member does not know one of its rights yet. */
export function isUnknownRight(error: unknown): boolean {
  return error instanceof RegistryError && error.message.includes('Unrecognized key');
}
