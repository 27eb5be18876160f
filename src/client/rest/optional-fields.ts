import { allEnvironments } from '../../shared/replicated/environment-names.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import type { InstanceFilter } from '../../shared/replicated/queries/catalog-queries.ts';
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
export function isRejected(field: OptionalField | 'include_environment', error: unknown): boolean {
  return error instanceof RegistryError && isWrongQuery(error) && error.field === field;
}

/**
 * Returns the query to repeat after a member of an older release has rejected `include_environment=*`, or else `null`.
 * Such a member has no further environments, so its result is complete without the filter. A single environment is never
 * omitted, because a preview would then reach its base unnoticed.
 */
export function withoutAllEnvironments<Query extends InstanceFilter>(query: Query, error: unknown): Query | null {
  const isUnknown = query.include_environment === allEnvironments && isRejected('include_environment', error);
  return isUnknown ? { ...query, include_environment: undefined } : null;
}

/** Sends a lookup, and repeats it as `withoutAllEnvironments` says. */
export async function withAllEnvironments<Query extends InstanceFilter, Result>(
  query: Query,
  send: (query: Query) => Promise<Result>,
): Promise<Result> {
  try {
    return await send(query);
  } catch (error) {
    const older = withoutAllEnvironments(query, error);
    if (!older) throw error;
    return send(older);
  }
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
