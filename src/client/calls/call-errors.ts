import { errorText } from '../../shared/base/text/error-text.ts';
import { type ErrorProblem, RegistryError } from '../../shared/replicated/errors.ts';

/** Whether another member may be able to serve the request. */
export function isWorthAnother({ code }: RegistryError): boolean {
  return code === 'service_unavailable' || code === 'outcome_unknown';
}

/** Whether a server other than a member refused the request, such as a proxy. Another address may lead to a member. */
export function isForeign({ code, details, retryable, field }: RegistryError): boolean {
  // A member names this field if the cluster has no copy of the region, and all other members would say the same.
  if (code === 'not_found' && field === 'datacenter') return false;
  return code === 'not_found' || (!retryable && details?.url !== undefined);
}

/** Whether a member itself has responded with `not_found`. Only the errors of other servers have a URL. */
export function isMembersNotFound(error: unknown): boolean {
  return error instanceof RegistryError && error.code === 'not_found' && error.details?.url === undefined;
}

/** Whether a member serves no more watches. Each member has its own limit. */
export function isFull({ code }: RegistryError): boolean {
  return code === 'rate_limit_exceeded';
}

/** Whether the registry refuses the query of a watch. Every other reason for the end of a stream can be temporary. */
export function isWrongQuery({ code }: RegistryError): boolean {
  return code === 'validation_error' || code === 'invalid_parameter' || code === 'payload_too_large';
}

/** Whether the request may have been carried out. */
export function isUnknown(error: unknown): boolean {
  return !(error instanceof RegistryError) || error.code === 'outcome_unknown';
}

/** Whether the registry does not list the instance. */
export function isLost(error: unknown): boolean {
  return error instanceof RegistryError && (error.code === 'service_not_found' || error.code === 'service_gone');
}

/** Whether the instance has another lease. */
export function isMismatch(error: unknown): error is RegistryError {
  return error instanceof RegistryError && error.code === 'lease_mismatch';
}

/** Ignores the error if the registry does not list the instance, or lists it with another lease. */
export function throwUnlessGone(error: unknown): void {
  if (!isLost(error) && !isMismatch(error)) throw error;
}

export function asRegistryError(thrown: unknown): RegistryError {
  if (thrown instanceof RegistryError) return thrown;
  return new RegistryError('internal_error', errorText(thrown));
}

export function closedError(): RegistryError {
  return new RegistryError('client_closed', 'This client is closed.');
}

export function busyError(): RegistryError {
  const message =
    'This client has too many requests in progress. Make fewer calls at the same time, or increase maxRequests.';
  return new RegistryError('service_unavailable', message, { retryAfterSeconds: 1 });
}

/**
 * Matches the error codes of Node.js for a certificate from an unknown CA. All clusters name their CA alike, so the CA of
 * another cluster can also cause a failed signature.
 */
export const untrustedCodes = /LEAF_SIGNATURE|ISSUER_CERT|SELF_SIGNED|CERT_SIGNATURE_FAILURE/;

export function isUntrusted({ problem }: RegistryError): boolean {
  return problem === 'untrusted_certificate';
}

/** Whether a server may listen at the address of a failed attempt. */
export function wasReached({ problem }: RegistryError): boolean {
  return problem !== 'unreachable';
}

/** Whether the dates of a certificate have ended each attempt that reached a server. */
export function failedByDates(errors: readonly RegistryError[]): boolean {
  const reached = errors.filter(wasReached);
  return reached.length > 0 && reached.every(({ problem }) => problem === 'certificate_dates');
}

/** The error of a call that no member could serve. @param reasons the latest error of each member */
export function verdict(
  last: RegistryError | null,
  reasons: ReadonlyMap<string, RegistryError>,
  mayHaveHappened: boolean,
): RegistryError {
  const texts = [...reasons].map(([address, { message }]) =>
    message.includes(address) ? message : `${address}: ${message}`,
  );
  const why = texts.map((text) => ` ${text}`).join('');
  if (mayHaveHappened) {
    return new RegistryError(
      'outcome_unknown',
      `No member confirmed the write in time; it may have been carried out. Sending the same name and id again is safe.${why}`,
    );
  }
  const retryAfterSeconds = last?.retryAfterSeconds;
  const isCommon = new Set([...reasons.values()].map(({ message }) => message)).size === 1;
  if (last?.code === 'service_unavailable' && retryAfterSeconds !== undefined && isCommon) return last;
  // Browsers hide the cause of a failed handshake, so the build of the web UI omits this case.
  if (globalThis.process && failedByDates([...reasons.values()])) {
    return new RegistryError('service_unavailable', `No member presented a certificate that is valid now.${why}`, {
      details: { problem: 'certificate_dates', reached: true },
      retryAfterSeconds: 1,
    });
  }
  const problem: ErrorProblem = [...reasons.values()].some(isUntrusted)
    ? 'untrusted_certificate'
    : 'no_member_responded';
  return new RegistryError('service_unavailable', `No member of the registry responded.${why}`, {
    details: { problem, ...([...reasons.values()].some(wasReached) && { reached: true }) },
    retryAfterSeconds: retryAfterSeconds ?? 1,
  });
}
