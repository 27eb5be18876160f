import { hashOfText } from '../collections/hashes.ts';
import type { Registration } from '../records.ts';
import { registrationToJson } from './logged-registration.ts';

/**
 * Identifies what a write has read before it replaces it. Unlike a revision, the digest stays the same when a status or the
 * output of a check changes. The log has such digests, so this function must not change.
 * @param registration is absent if no instance is listed
 */
export function digestOf(registration: Registration | undefined): string {
  return registration ? hashOfText(registrationToJson(registration)).toString(36) : 'none';
}
