import { status as grpcStatus, type ServiceError } from '@grpc/grpc-js';
import { datesAdvice } from '../../shared/base/trust.ts';
import { fromTrailer } from '../../shared/grpc-messages/error-detail.ts';
import { type ErrorCode, RegistryError } from '../../shared/replicated/errors.ts';

const codeOfStatus: Readonly<Partial<Record<grpcStatus, ErrorCode>>> = {
  [grpcStatus.INVALID_ARGUMENT]: 'validation_error',
  [grpcStatus.NOT_FOUND]: 'service_not_found',
  [grpcStatus.UNAUTHENTICATED]: 'unauthorized',
  [grpcStatus.PERMISSION_DENIED]: 'forbidden',
  [grpcStatus.UNIMPLEMENTED]: 'not_found',
  [grpcStatus.UNAVAILABLE]: 'outcome_unknown',
  [grpcStatus.CANCELLED]: 'outcome_unknown',
  [grpcStatus.DEADLINE_EXCEEDED]: 'outcome_unknown',
  // A proxy responded with HTTP 5xx, or reset the stream.
  [grpcStatus.UNKNOWN]: 'outcome_unknown',
  [grpcStatus.INTERNAL]: 'outcome_unknown',
};

/** The error that a member sent; `null` if the transport failed. */
function sentError({ metadata }: ServiceError): RegistryError | null {
  return metadata ? fromTrailer(metadata) : null;
}

/**
 * Whether the member stayed silent, so that a new connection may help. A slow name lookup does not count: a new
 * connection would begin the lookup again, and no lookup would ever end in time.
 */
export function isSilence(failed: ServiceError): boolean {
  const isLookingUp = /waiting for name resolution/.test(failed.details);
  return failed.code === grpcStatus.DEADLINE_EXCEEDED && !isLookingUp && !sentError(failed);
}

/** Returns the error that the member sent. A failure of the transport is translated as `Member` describes. */
export function failureOf(thrown: unknown, address: string): RegistryError {
  const failed = thrown as ServiceError;
  const sent = sentError(failed);
  if (sent) return sent;
  const code = codeOf(failed);
  const message = `${address}: ${reasonOf(failed)}`;
  const advice = code === 'service_unavailable' && datesAdvice(message);
  if (advice) return new RegistryError(code, message + advice, { details: { problem: 'certificate_dates' } });
  if (code !== 'unauthorized' && code !== 'forbidden') return new RegistryError(code, message);
  return new RegistryError(code, `${message} A proxy refused the request.`, { details: { url: address } });
}

function reasonOf({ details, message }: ServiceError): string {
  // The library reports the response of an HTTP/1.1 server as a protocol error.
  if (/Last error: Protocol error/.test(details)) {
    return 'The server does not speak gRPC. It may be the REST port; gRPC has port 8502 by default.';
  }
  return `${(details || message).replace(/(\. Resolution note: )?\.?$/, '')}.`;
}

function codeOf({ code, details }: ServiceError): ErrorCode {
  if (code === grpcStatus.RESOURCE_EXHAUSTED) {
    return /larger than max/.test(details) ? 'payload_too_large' : 'rate_limit_exceeded';
  }
  // The library reports only in words that there was no connection to send on.
  if (
    /^(No connection established|Name resolution failed|Channel closed before call)|Waiting for LB pick/.test(details)
  ) {
    return 'service_unavailable';
  }
  // The library could not encode a value, such as a string in place of a number.
  if (/^Request message serialization failure/.test(details)) return 'validation_error';
  return codeOfStatus[code] ?? 'internal_error';
}
