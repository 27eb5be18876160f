/** The reads within a write see all instances. This file keeps its refusals from naming those that the caller may not see. */

import { seesOwn, seesShared } from '../../../shared/replicated/access/read-limits.ts';
import { RegistryError } from '../../../shared/replicated/errors.ts';
import type { InstanceKey } from '../../../shared/replicated/queries/catalog-queries.ts';
import type { Identity } from './identity.ts';

type Placed = InstanceKey & { readonly metadata?: { readonly environment?: string | undefined } };

export function isHidden({ name, id, metadata }: Placed, { readLimit }: Identity): boolean {
  const environment = metadata?.environment;
  return (
    readLimit !== undefined && !(seesShared(readLimit, name, environment) && seesOwn(readLimit, name, id, environment))
  );
}

/** Gives a limited reader another message for the errors with this code, whose own messages can name what it may not see. */
export function reworded<T>(
  writing: Promise<T>,
  { readLimit }: Identity,
  code: RegistryError['code'],
  message: string,
): Promise<T> {
  if (!readLimit) return writing;
  return writing.catch((error: unknown) => {
    throw error instanceof RegistryError && error.code === code ? new RegistryError(code, message) : error;
  });
}
