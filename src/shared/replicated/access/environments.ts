import { matchesEnvironment } from '../environment-names.ts';
import type { RegistrationHeader } from '../instance-header.ts';

/** How a write would cross the boundary of its caller's environments. */
export interface Crossing {
  /** `before` means that the listed instance is outside, and `after` that the write would put the instance outside. */
  readonly side: 'before' | 'after';
  /** The environment on that side; `null` if the instance has none. */
  readonly environment: string | null;
}

type Placed = Pick<RegistrationHeader, 'metadata'>;

/**
 * Returns whether the environments of a token cover an environment. Whatever has no environment is outside every list.
 * @param environments names, or patterns such as `pr-*-on-staging`
 */
export function coversEnvironment(environments: readonly string[], environment: string | undefined): boolean {
  return environment !== undefined && environments.some((pattern) => matchesEnvironment(pattern, environment));
}

export function isWithin(environments: readonly string[], { metadata }: Placed): boolean {
  return coversEnvironment(environments, metadata.environment);
}

/**
 * Returns `null` if a caller that is limited to `environments` may make the change.
 * @param before the listed instance, if there is one
 * @param after the new registration, if the write has one
 */
export function crossingOf(environments: readonly string[], before?: Placed, after?: Placed): Crossing | null {
  if (before && !isWithin(environments, before))
    return { side: 'before', environment: before.metadata.environment ?? null };
  if (after && !isWithin(environments, after))
    return { side: 'after', environment: after.metadata.environment ?? null };
  return null;
}
