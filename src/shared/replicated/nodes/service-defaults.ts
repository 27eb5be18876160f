/**
 * A host agent marks the values that it has taken from its setting `service_defaults`. The marks are an ordinary check id and
 * an ordinary entry of `Meta`, so members of every release store them.
 */

import type { Metadata } from '../records.ts';

/** The key of `Meta` that lists the keys whose values are defaults, with commas between them. */
export const defaultsKey = 'manifest_defaults';

const defaultCheckPrefix = 'service_defaults:';

export function defaultCheckIdOf(serviceId: string): string {
  return defaultCheckPrefix + serviceId;
}

export function isDefaultCheck({ id }: { readonly id: string }): boolean {
  return id.startsWith(defaultCheckPrefix);
}

/** Returns the keys of an instance's metadata whose values come from `service_defaults`. */
export function keysFromDefaults({ metadata }: { readonly metadata: Metadata }): readonly string[] {
  const listed = metadata[defaultsKey];
  return typeof listed === 'string' ? listed.split(',').filter((key) => Object.hasOwn(metadata, key)) : [];
}
