import type { CallerShortage, CallFailure } from '../../shared/model/causes/call-reports.ts';

/**
 * How an attempt has ended. A number is the status of the instance's response. Otherwise:
 * - `connection`: no connection was made
 * - `certificate`: the TLS handshake has failed
 * - `misdirected`: another service has the address now, and its `serve` has refused the request
 * - `reset`: an open connection has ended before the response
 * - `timeout`: the instance has not responded in time on an open connection
 * - `descriptors`, `ports` and `memory`: no connection was made, because the caller itself lacks these
 * - `cancelled`: the caller has given up or made a mistake, which says nothing about the instance
 */
export type Outcome =
  number | CallerShortage | 'connection' | 'certificate' | 'misdirected' | 'reset' | 'timeout' | 'cancelled';

export function isShortage(outcome: Outcome | CallFailure | undefined): outcome is CallerShortage {
  return outcome === 'descriptors' || outcome === 'ports' || outcome === 'memory';
}

/** Whether no program has seen the request, so that any request may be sent again. */
export function isUnseen(outcome: Outcome): boolean {
  if (isShortage(outcome)) return true;
  return outcome === 'connection' || outcome === 'certificate' || outcome === 'misdirected';
}

/** Whether the instance may have seen the request, but could not serve it. A request that is safe to repeat continues. */
export function isUnserved(outcome: Outcome): boolean {
  return outcome === 'reset' || outcome === 'timeout' || outcome === 502 || outcome === 503 || outcome === 504;
}

/** Whether the program has answered with an error, which can be the fault of the instance or of the request. */
export function isErrorStatus(outcome: Outcome): boolean {
  return outcome === 500 || outcome === 429;
}

/** Whether the response can mean that the instance does not know the resource, the cursor or the credential that the request names. */
export function isRejection(outcome: Outcome): boolean {
  return typeof outcome === 'number' && outcome >= 400 && outcome <= 500 && outcome !== 429;
}

/** Whether this is one of the statuses that the Fetch standard calls a redirect. */
export function isRedirect(outcome: Outcome): boolean {
  return outcome === 301 || outcome === 302 || outcome === 303 || outcome === 307 || outcome === 308;
}

/** Returns the kind of failure for a report. The status 429 is no failure, because it can be meant for this caller. */
export function failureOf(outcome: Outcome): CallFailure | CallerShortage | undefined {
  if (isShortage(outcome)) return outcome;
  if (outcome === 'misdirected') return 'connection';
  return isUnseen(outcome) || isUnserved(outcome) || outcome === 500 ? (String(outcome) as CallFailure) : undefined;
}
