import { Metadata } from '@grpc/grpc-js';
import protobuf from 'protobufjs';
import { isErrorCode, RegistryError } from '../replicated/errors.ts';
import { codecOf } from './plain-messages.ts';
import { messageOf } from './protocol.ts';

/** The message `manifest.v1.ErrorDetail`, which carries a `RegistryError` over gRPC. */
export interface ErrorDetail {
  readonly error: string;
  readonly message: string;
  readonly field?: string | undefined;
  readonly value?: unknown;
  readonly details?: Readonly<Record<string, unknown>> | undefined;
  readonly request_id: string;
  readonly retryable: boolean;
  /** How long the client should wait before it retries, in seconds. */
  readonly retry_after?: number | undefined;
}

interface RpcStatus {
  readonly code: number;
  readonly message: string;
  readonly details: readonly { readonly type_url: string; readonly value: Uint8Array }[];
}

/** The trailer of gRPC's richer error model: a serialized `google.rpc.Status`. */
const trailerKey = 'grpc-status-details-bin';
const detailType = 'type.googleapis.com/manifest.v1.ErrorDetail';

const errorDetail = messageOf<ErrorDetail>('manifest.v1.ErrorDetail');

/**
 * `google.rpc.Status` is defined here in code, because a copy of its proto file would collide with
 * googleapis-common-protos in clients.
 */
const rpcStatus = codecOf<RpcStatus>(
  new protobuf.Root()
    .define('google.rpc')
    .add(
      new protobuf.Type('Status')
        .add(new protobuf.Field('code', 1, 'int32'))
        .add(new protobuf.Field('message', 2, 'string'))
        .add(new protobuf.Field('details', 3, 'Any', 'repeated'))
        .add(
          new protobuf.Type('Any')
            .add(new protobuf.Field('type_url', 1, 'string'))
            .add(new protobuf.Field('value', 2, 'bytes')),
        ),
    )
    .lookupType('Status'),
);

export function toErrorDetail(error: RegistryError, request_id: string): ErrorDetail {
  const { code, message, field, value, details, retryable, retryAfterSeconds } = error;
  return { error: code, message, field, value, details, request_id, retryable, retry_after: retryAfterSeconds };
}

/**
 * Builds the gRPC trailer for a call that fails with this error.
 * @param code the gRPC status code
 */
export function toTrailer(error: RegistryError, code: number, requestId: string): Metadata {
  const { message } = error;
  const value = errorDetail.serialize(toErrorDetail(error, requestId));
  const trailer = new Metadata();
  trailer.set('x-request-id', requestId);
  trailer.set(trailerKey, rpcStatus.serialize({ code, message, details: [{ type_url: detailType, value }] }));
  return trailer;
}

/**
 * Reads the registry's error from a gRPC trailer. Returns `null` if the call did not reach the registry, or if only a
 * later release knows the error.
 */
export function fromTrailer(trailer: Metadata): RegistryError | null {
  const [bytes] = trailer.get(trailerKey);
  if (!Buffer.isBuffer(bytes)) return null;
  try {
    const packed = rpcStatus.deserialize(bytes).details.find(({ type_url }) => type_url === detailType);
    return packed ? fromErrorDetail(errorDetail.deserialize(packed.value)) : null;
  } catch {
    // The details come from another program, such as a proxy. The caller falls back on the gRPC status code.
    return null;
  }
}

function fromErrorDetail({ error, message, field, value, details, retry_after }: ErrorDetail): RegistryError | null {
  if (!isErrorCode(error)) return null;
  return new RegistryError(error, message, {
    field: field || undefined,
    value,
    details,
    retryAfterSeconds: retry_after,
  });
}
