import { RegistryError } from '../../model/errors.ts';
import { isWrongQuery } from '../calls/call-errors.ts';

/**
 * The fields without which a request still does what matters: the history lacks a reason, the result lacks events
 * that an older member does not record anyway, a watch gets single events instead of groups, or a drain that
 * such a member never refuses is not forced.
 * `client/grpc/later-fields.ts` lists the same fields for gRPC.
 */
export type OptionalField = 'reason' | 'cluster_events' | 'grouped' | 'force';

/**
 * Whether a member of an older release has rejected the request because of the field. The client validates the value
 * before it sends it, so a member that knows the field does not reject it.
 */
export function isRejected(field: OptionalField, error: unknown): boolean {
  return error instanceof RegistryError && isWrongQuery(error) && error.field === field;
}

/** Sends a request, and repeats it without the field if the member does not know the field. */
export async function withOptional<Input extends { readonly [Field in OptionalField]?: unknown }, Result>(
  field: OptionalField,
  input: Input,
  send: (input: Input) => Promise<Result>,
): Promise<Result> {
  try {
    return await send(input);
  } catch (error) {
    if (input[field] === undefined || !isRejected(field, error)) throw error;
    return send({ ...input, [field]: undefined });
  }
}
