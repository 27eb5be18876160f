/**
 * Different names of Consul's API, such as `pay_api` and `pay-api`, can have one native name. They are different services, so
 * calls and minimums keep them apart. The *spelling* of an instance is its name in Consul's API in lower case, or else
 * its native name.
 */

import type { InstanceRecord, Registration } from '../records.ts';

/** Returns the field `consul_name` of an instance. */
export function consulNameOf({ name, compat }: Pick<Registration, 'name' | 'compat'>): string | undefined {
  const spelling = compat?.consul.name.toLowerCase();
  return spelling === name ? undefined : spelling;
}

/** Each character that a native name replaces becomes a hyphen, so a name without hyphens has only one spelling. */
export function canHaveSpellings(name: string): boolean {
  return name.includes('-');
}

/**
 * Returns the instances that their native name means: all of them if they have one spelling, and otherwise those that are
 * spelled like the native name. Health does not matter, so an outage sends no call to another service.
 */
export function meantByName<T extends Pick<InstanceRecord, 'consul_name'>>(instances: readonly T[]): readonly T[] {
  const first = instances[0]?.consul_name;
  if (instances.every(({ consul_name }) => consul_name === first)) return instances;
  return instances.filter(({ consul_name }) => consul_name === undefined);
}

/** The instances with one spelling in one environment. */
export interface SpelledGroup {
  readonly spelling: string | undefined;
  /** The greatest minimum that they declare, or 0. */
  readonly minUp: number;
  readonly size: number;
}

/**
 * Whether the groups are taken for one service that is moving to its native name: they declare the same minimum, and apart,
 * neither could ever spare an instance. The state machine uses this rule, so a change needs a feature level.
 * @param requested the `min_up` of a request
 */
export function areOneService(groups: readonly SpelledGroup[], requested = 0): boolean {
  const native = groups.find(({ spelling }) => spelling === undefined);
  if (!native || groups.length !== 2) return false;
  return groups.every(({ minUp, size }) => minUp === native.minUp && size <= Math.max(minUp, requested));
}

/** A text names at most this many spellings. */
const maxNamed = 5;

/** Describes the clash of several spellings of the native name `name`. */
export function clashText(name: string, spellings: readonly string[]): string {
  const named = spellings.toSorted().slice(0, maxNamed);
  const more = spellings.length > maxNamed ? ` and ${spellings.length - maxNamed} more` : '';
  const reached = spellings.includes(name) ? `only "${name}"` : 'none of them';
  return `The services ${named.map((each) => JSON.stringify(each)).join(', ')}${more} have the same native name, ${name}. Calls by that name reach ${reached}, but lists and verdicts show them as one service. Rename all but one of them.`;
}
