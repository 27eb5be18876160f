import { status as grpcStatus } from '@grpc/grpc-js';
import { type ErrorCode, isErrorCode, RegistryError } from '../../shared/replicated/errors.ts';

interface StatusCodes {
  readonly http: number;
  readonly grpc: grpcStatus;
}

/** The HTTP status and the gRPC status for each error code. */
export const errorTable: Readonly<Record<ErrorCode, StatusCodes>> = {
  validation_error: { http: 400, grpc: grpcStatus.INVALID_ARGUMENT },
  invalid_parameter: { http: 400, grpc: grpcStatus.INVALID_ARGUMENT },
  invalid_version: { http: 422, grpc: grpcStatus.INVALID_ARGUMENT },
  unauthorized: { http: 401, grpc: grpcStatus.UNAUTHENTICATED },
  forbidden: { http: 403, grpc: grpcStatus.PERMISSION_DENIED },
  not_found: { http: 404, grpc: grpcStatus.UNIMPLEMENTED },
  method_not_allowed: { http: 405, grpc: grpcStatus.UNIMPLEMENTED },
  service_not_found: { http: 404, grpc: grpcStatus.NOT_FOUND },
  lease_mismatch: { http: 409, grpc: grpcStatus.FAILED_PRECONDITION },
  source_conflict: { http: 409, grpc: grpcStatus.FAILED_PRECONDITION },
  too_few_instances: { http: 409, grpc: grpcStatus.FAILED_PRECONDITION },
  service_gone: { http: 410, grpc: grpcStatus.FAILED_PRECONDITION },
  payload_too_large: { http: 413, grpc: grpcStatus.RESOURCE_EXHAUSTED },
  unsupported_media_type: { http: 415, grpc: grpcStatus.UNIMPLEMENTED },
  dependency_not_found: { http: 422, grpc: grpcStatus.FAILED_PRECONDITION },
  rate_limit_exceeded: { http: 429, grpc: grpcStatus.RESOURCE_EXHAUSTED },
  internal_error: { http: 500, grpc: grpcStatus.INTERNAL },
  service_unavailable: { http: 503, grpc: grpcStatus.UNAVAILABLE },
  outcome_unknown: { http: 504, grpc: grpcStatus.DEADLINE_EXCEEDED },
};

/** A `not_found` that names a field is about a missing object, such as a lock or a region, and not about a missing method. */
export function statusOf({ code, field }: RegistryError): StatusCodes {
  if (code === 'not_found' && field !== undefined) return { ...errorTable.not_found, grpc: grpcStatus.NOT_FOUND };
  return errorTable[isErrorCode(code) ? code : 'internal_error'];
}

/** @param status an HTTP status or a gRPC status */
export function isUnauthorizedStatus(status: number): boolean {
  return status === errorTable.unauthorized.http || status === errorTable.unauthorized.grpc;
}

/** Returns the seconds that a client should wait before it retries, or `null` if waiting does not help. */
export function retryAfterSeconds(error: RegistryError): number | null {
  const { http } = statusOf(error);
  return http === 429 || http === 503 ? Math.max(1, Math.ceil(error.retryAfterSeconds ?? 1)) : null;
}

/** The form in which all APIs report an error. */
export interface ErrorBody {
  readonly error: RegistryError['code'];
  readonly message: string;
  readonly field?: string;
  readonly value?: unknown;
  readonly details?: Readonly<Record<string, unknown>>;
  readonly request_id: string;
  readonly retryable: boolean;
}

/** Builds the body of an error response. It repeats `missing_dependencies` and `deregistered_at` at the top level. */
export function errorBody(error: RegistryError, requestId: string): ErrorBody & Readonly<Record<string, unknown>> {
  const { code, message, field, value, details, retryable } = error;
  const { missing_dependencies, deregistered_at } = details ?? {};
  return {
    error: code,
    message,
    ...(field === undefined ? {} : { field }),
    ...(value === undefined ? {} : { value }),
    ...(details === undefined ? {} : { details }),
    ...(missing_dependencies === undefined ? {} : { missing_dependencies }),
    ...(deregistered_at === undefined ? {} : { deregistered_at }),
    request_id: requestId,
    retryable,
  };
}

/** Converts anything thrown into an error for clients. The details of an unexpected error appear only in the logs. */
export function asRegistryError(error: unknown): RegistryError {
  if (error instanceof RegistryError) return error;
  return new RegistryError('internal_error', 'Unexpected error in the registry. Search its logs for this request id.');
}
