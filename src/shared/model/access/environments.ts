import { matchesEnvironment } from '../environment-names.ts';
import { RegistryError } from '../errors.ts';
import type { RegistrationHeader } from '../instance-header.ts';
import type { InstanceKey } from '../service.ts';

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

/** @param field where the caller's API sets the environment */
export function outsideEnvironments(
  { name, id }: InstanceKey,
  { side, environment }: Crossing,
  environments: readonly string[],
  field = 'metadata.environment',
): RegistryError {
  const allowed = environments.join(' or ') || 'no environment';
  const limit = `This token may change only instances in ${allowed}`;
  const instance = `instance '${id}' of service '${name}'`;
  const place = environment === null ? 'have no environment' : `be in ${environment}`;
  const otherToken = `a token ${environment === null ? 'that is not limited to environments' : `for ${environment}`}`;
  if (side === 'after') {
    const message = `${limit}, and ${instance} would ${place}. Set ${field} to ${allowed}, or use ${otherToken}.`;
    return new RegistryError('forbidden', message, { field });
  }
  const state = environment === null ? 'has no environment' : `is in ${environment}`;
  return new RegistryError(
    'forbidden',
    `${limit}, and ${instance} ${state}. Use ${otherToken}, or give your own instance another id.`,
  );
}
