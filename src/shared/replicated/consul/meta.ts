import { environmentOfWord, parseEnvironment } from '../environment-names.ts';
import type { Environment } from '../records.ts';

/** The key of `Meta` that can name a further environment. The key `environment` cannot, because it accepts any text. */
export const environmentKey = 'manifest_environment';

/** Returns the environment that the `Meta` of a service names, in any letter case. */
export function environmentIn(meta: Readonly<Record<string, string>> = {}): Environment | undefined {
  return parseEnvironment(meta[environmentKey]?.trim()) ?? standardEnvironmentIn(meta);
}

/** Reads only the key `environment`. A node has no further environment, because the callers of its services must find it. */
export function standardEnvironmentIn(meta: Readonly<Record<string, string>> = {}): Environment | undefined {
  return environmentOfWord(meta.environment?.trim() ?? '');
}

/** The key of `Meta` that is `true` in a service that nobody can call. DNS would otherwise return its node's address. */
export const noAddressKey = 'manifest_no_address';

/** The key of `Meta` under which an agent says, as a clause, why a service has no address. */
export const noAddressReasonKey = 'manifest_no_address_reason';

export function hasNoAddress(meta: Readonly<Record<string, string>>): boolean {
  return meta[noAddressKey] === 'true';
}
