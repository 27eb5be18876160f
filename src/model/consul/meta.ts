import type { Environment } from '../records.ts';
import { environments } from '../validation/registration-schemas.ts';

/** Consul allows any text as an environment. These common names clearly do not mean production. */
const otherNames: Readonly<Partial<Record<Environment, readonly string[]>>> = {
  development: ['dev', 'develop'],
  staging: ['test', 'testing', 'qa', 'stage', 'stg', 'uat', 'preprod'],
};

/** Returns the environment that the `Meta` of a service or a node names, in any letter case. */
export function environmentIn(meta: Readonly<Record<string, string>> = {}): Environment | undefined {
  const name = meta.environment?.trim().toLowerCase() ?? '';
  return environments.find((each) => each === name || otherNames[each]?.includes(name));
}

/** The key of `Meta` that is `true` in a service that nobody can call. DNS would otherwise return its node's address. */
export const noAddressKey = 'manifest_no_address';

/** The key of `Meta` under which an agent says, as a clause, why a service has no address. */
export const noAddressReasonKey = 'manifest_no_address_reason';

export function hasNoAddress(meta: Readonly<Record<string, string>>): boolean {
  return meta[noAddressKey] === 'true';
}
