import { isForeign } from '../../client/calls/call-errors.ts';
import { RegistryError } from '../../model/errors.ts';

/** A member responds, but shows this page nothing. */
export interface Refusal {
  readonly needs: 'token' | 'tls';
  /** What is wrong with the token; `null` if none was sent. */
  readonly reason: string | null;
}

/** `null` for other errors, also for those of a proxy with a login of its own. */
export function refusalIn(error: unknown, hasToken: boolean): Refusal | null {
  if (!(error instanceof RegistryError) || isForeign(error)) return null;
  if (error.details?.required === 'tls') return { needs: 'tls', reason: null };
  // Such a caller may still read.
  if (error.code !== 'unauthorized' || error.details?.required === 'admin_token') return null;
  return { needs: 'token', reason: hasToken ? error.message : null };
}
