import { isForeign } from '../../client/calls/call-errors.ts';
import { isBeyondReadLimit } from '../../shared/model/access/limited-reads.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';

/** Describes why a member refuses all reads of this page: it requires a token, or TLS. */
export interface AccessRefusal {
  readonly needs: 'token' | 'tls';
  /** The message that says what is wrong with the token, or `null` if no token was sent. */
  readonly reason: string | null;
  readonly hasExpired?: true;
}

/** Every page needs reports, so one sentence replaces an error in each of its parts. */
export const limitedReader = {
  needs: 'token',
  reason: 'This token may not read reports, so sign in with a token that may read all services.',
} as const satisfies AccessRefusal;

/** The member's own message goes on with advice for host agents. */
const deletedToken = 'The token was deleted, or is from another cluster. Ask an admin for a new one.';

/**
 * Recognises an error that asks for a token or for TLS. Returns `null` for all other errors, including those of a proxy
 * with its own login.
 */
export function refusalIn(error: unknown, hasToken: boolean): AccessRefusal | null {
  if (!(error instanceof RegistryError) || isForeign(error)) return null;
  if (error.details?.required === 'tls') return { needs: 'tls', reason: null };
  if (isBeyondReadLimit(error)) return limitedReader;
  // A caller that only lacks the admin right may still read, so the page needs no sign-in form.
  if (error.code !== 'unauthorized' || error.details?.required === 'admin_token') return null;
  return {
    needs: 'token',
    reason: !hasToken ? null : error.problem === 'token_deleted' ? deletedToken : error.message,
    ...(error.problem === 'token_expired' && { hasExpired: true }),
  };
}
