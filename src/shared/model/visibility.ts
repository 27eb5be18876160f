/**
 * Each lookup has a visibility: a fixed test on the service and the environment of an instance. It hides the further
 * environments that the lookup does not name (docs/environments.md), and whatever a limited reader may not see
 * (docs/access.md). A member derives it from the request and its token.
 */

import { limitWithin, type ReadLimit, seesOwn, seesShared } from './access/read-limits.ts';
import { allEnvironments, baseOf, isStandard, matchesEnvironment } from './environment-names.ts';
import type { RegistrationHeader, SharedFields } from './instance-header.ts';
import type { Environment } from './records.ts';
import type { InstanceFilter } from './service.ts';

/** A visibility is plain data, because caches use its JSON as a key. */
export interface Visibility {
  /** The further environments that the lookup names, in order. Each can have one `*`, and `*` alone names all. */
  readonly named: readonly string[];
  /** Replaces the member's option `default-environment`. */
  readonly defaultEnvironment?: Environment | undefined;
  readonly limit?: ReadLimit | undefined;
  /**
   * Stands for what the caller's token sees, and is equal for tokens that see the same. Results and watches name it, so that
   * a client notices when its next token sees other instances. The default visibility has no id.
   */
  readonly id?: string | undefined;
}

/** A filter inside a member. No client can set its `visibility`, and without one it hides nothing. */
export interface VisibleFilter extends InstanceFilter {
  readonly visibility?: Visibility | undefined;
}

/** A lookup that names no further environment sees the standard ones, and the instances without an environment. */
export const defaultVisibility: Visibility = { named: [] };

/** Adds some environments and their bases to a visibility. */
export function naming(visibility: Visibility, environments: readonly (string | undefined)[]): Visibility {
  const all = environments.flatMap((each) => [each, baseOf(each)]);
  const added = all.filter((each): each is string => each !== undefined && !showsEnvironment(visibility, each));
  if (added.length === 0) return visibility;
  const named = added.includes(allEnvironments) ? [allEnvironments] : [...new Set([...visibility.named, ...added])];
  return { ...visibility, named: named.sort() };
}

/** Returns the visibility of a lookup by the caller that has `ofCaller`. */
export function visibilityOfLookup(ofCaller: Visibility, filter: InstanceFilter): Visibility {
  const { environment, include_environment, metadata, instance_id, source } = filter;
  // Syncs and clients read their own instances back in these two ways.
  if (instance_id !== undefined || source !== undefined) return naming(ofCaller, [allEnvironments]);
  const ofMetadata = typeof metadata?.environment === 'string' ? metadata.environment : undefined;
  if ((environment ?? include_environment ?? ofMetadata) === undefined) return ofCaller;
  return naming(ofCaller, [environment, include_environment, ofMetadata]);
}

/** Returns the filter with its visibility, which has taken the place of `include_environment`. */
export function withVisibility<Filter extends InstanceFilter>(
  filter: Filter,
  visibility: Visibility | undefined,
): Filter & VisibleFilter {
  const hides = visibility && hidesAny(visibility, true);
  if (!hides && filter.include_environment === undefined) return filter;
  return { ...filter, include_environment: undefined, visibility: hides ? visibility : undefined };
}

/** Returns false if the visibility shows every instance, so that a search need not test it. */
export function hidesAny({ named, limit }: Visibility, hasFurtherEnvironments: boolean): boolean {
  return limit !== undefined || (hasFurtherEnvironments && named[0] !== allEnvironments);
}

export function isVisible(visibility: Visibility | undefined, registration: RegistrationHeader): boolean {
  return !visibility || (showsShared(visibility, registration) && showsOwn(visibility, registration));
}

/** Tests what the instances of one profile have in common. */
export function showsShared(
  visibility: Visibility,
  { name, metadata: { environment } }: Pick<SharedFields, 'name' | 'metadata'>,
): boolean {
  const { limit } = visibility;
  return showsEnvironment(visibility, environment) && (!limit || seesShared(limit, name, environment));
}

/** Tests the rest, in which only the instances that stand for nodes can differ. */
export function showsOwn({ limit }: Visibility, registration: RegistrationHeader): boolean {
  if (limit?.nodeId === undefined) return true;
  return seesOwn(limit, registration.name, registration.id, registration.metadata.environment);
}

export function showsEnvironment({ named }: Visibility, environment: string | undefined): boolean {
  if (environment === undefined || isStandard(environment)) return true;
  return named.some((each) => each === allEnvironments || matchesEnvironment(each, environment));
}

/**
 * Returns the part of a cache key that stands for a visibility.
 * @param services the only services in the response, so that all tokens that see the same of them share it
 */
export function keyOfVisibility(visibility: Visibility | undefined, services?: readonly string[]): string {
  if (visibility === defaultVisibility) return '';
  if (!visibility) return 'unrestricted';
  const { named, defaultEnvironment = '', limit } = visibility;
  const within = limit && services ? services.map((service) => limitWithin(limit, service)) : limit;
  return `${named} ${defaultEnvironment} ${within ? JSON.stringify(within) : ''}`;
}
