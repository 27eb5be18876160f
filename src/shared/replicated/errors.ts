/**
 * The codes of all errors that the registry can return. One table in the API maps each code to its HTTP status and its
 * gRPC code.
 */
const errorCodes = [
  'validation_error',
  'invalid_parameter',
  'invalid_version',
  'unauthorized',
  'forbidden',
  'not_found',
  'method_not_allowed',
  'service_not_found',
  'lease_mismatch',
  'source_conflict',
  'too_few_instances',
  'service_gone',
  'payload_too_large',
  'unsupported_media_type',
  'dependency_not_found',
  'rate_limit_exceeded',
  'internal_error',
  'service_unavailable',
  'outcome_unknown',
] as const;

export type ErrorCode = (typeof errorCodes)[number];

/** Only the client libraries create errors with these codes. The registry never sends them. */
export type ClientErrorCode = 'client_closed' | 'dependencies_not_ready';

/** Tests whether a string, for example from another member's response, is a known error code. */
export function isErrorCode(text: string): text is ErrorCode {
  return (errorCodes as readonly string[]).includes(text);
}

const retryableCodes: ReadonlySet<ErrorCode | ClientErrorCode> = new Set([
  'dependencies_not_ready',
  'rate_limit_exceeded',
  'service_unavailable',
  'outcome_unknown',
  'internal_error',
]);

const problems = [
  /** The client could not connect to `details.url`. */
  'unreachable',
  /** The certificate of a member is not from a CA that the client trusts. */
  'untrusted_certificate',
  /** The certificate of a member or its CA has expired, or is not valid yet, by the client's clock. */
  'certificate_dates',
  /** The client has tried its members, and none of them has served the call. */
  'no_member_responded',
  'token_expired',
  'token_deleted',
  /** The registry runs a release that does not have the operation. */
  'older_release',
] as const;

/** Tells apart the cases that share an error code. Callers use it in place of the message, whose wording can change. */
export type ErrorProblem = (typeof problems)[number];

export interface ErrorFacts {
  /** The path of the invalid field, such as `interfaces.REST`. */
  readonly field?: string | undefined;
  /** The refused value, shortened for the log and the response. */
  readonly value?: unknown;
  readonly details?: Readonly<Record<string, unknown>> | undefined;
  readonly retryAfterSeconds?: number | undefined;
}

/** An error with a stable code for programs and a message for people that names the fix. */
export class RegistryError extends Error {
  override readonly name = 'RegistryError';
  readonly code: ErrorCode | ClientErrorCode;
  readonly field: string | undefined;
  readonly value: unknown;
  readonly details: Readonly<Record<string, unknown>> | undefined;
  readonly retryAfterSeconds: number | undefined;

  constructor(code: ErrorCode | ClientErrorCode, message: string, facts: ErrorFacts = {}) {
    super(message);
    this.code = code;
    this.field = facts.field;
    this.value = facts.value;
    this.details = facts.details;
    this.retryAfterSeconds = facts.retryAfterSeconds;
  }

  /** The value is kept in `details.problem`, so that all protocols and gateways pass it on. */
  get problem(): ErrorProblem | undefined {
    return problems.find((each) => each === this.details?.problem);
  }

  /** Tells whether the same request may succeed later. It is safe to repeat such a request. */
  get retryable(): boolean {
    return retryableCodes.has(this.code);
  }
}

/** @param field the path of a field in the body of a request. It is empty or absent if the body as a whole is invalid */
export function invalidField(field: string | undefined, message: string, value?: unknown): RegistryError {
  return new RegistryError('validation_error', message, { field: field || undefined, value });
}

/** @param field the name of a query parameter, or of an option of the client */
export function invalidParameter(field: string, message: string, value?: unknown): RegistryError {
  return new RegistryError('invalid_parameter', message, { field, value });
}
