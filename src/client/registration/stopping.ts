import { isLost, isMismatch } from '../calls/call-errors.ts';

/**
 * How a kept registration ended. Besides `deregistered`, the outcome can be `not_listed` (the registry had already lost
 * the instance), `superseded` (the instance belongs to another process), `left` (the program asked to leave it listed,
 * or closed the client first) or `failed` (no member confirmed the deregistration, so the instance may still be
 * listed).
 */
export interface StopReport {
  readonly outcome: 'deregistered' | 'not_listed' | 'superseded' | 'left' | 'failed';
  /** The reason if the outcome is `failed`, and otherwise `null`. */
  readonly error: unknown;
}

export interface StopOptions {
  /** `false` leaves the instance listed until it expires. An instance that is permanent or has passing checks never expires. */
  readonly deregister?: boolean | undefined;
  /** Why the instance leaves, for the history. A text of more than 200 characters is cut, because `stop` never fails. */
  readonly reason?: string | undefined;
}

/** Waits for a deregistration, and reports how it ended. Never rejects. */
export async function reportOf(deregistration: Promise<unknown>): Promise<StopReport> {
  try {
    await deregistration;
    return { outcome: 'deregistered', error: null };
  } catch (error) {
    if (isLost(error)) return { outcome: 'not_listed', error: null };
    if (isMismatch(error)) return { outcome: 'superseded', error: null };
    return { outcome: 'failed', error };
  }
}
