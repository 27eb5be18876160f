import { createHash } from 'node:crypto';

/**
 * Options that all members of a cluster need to have alike: each uses its own for the clients that call it. Only append to this
 * list, because members compare their values by position, also those of other releases.
 */
export const sharedOptions = [
  'auth-token',
  'heartbeat-interval',
  'unhealthy-after',
  'remove-after',
  'ttl-min',
  'ttl-max',
  'validate-dependencies',
  'max-instances',
  'max-state-bytes',
  'cluster-secret',
  'anonymous',
  'jwt-issuers',
  'check-allow',
  'consul-ids',
  'datacenter',
] as const;

/** What members tell each other instead of the values, which can be secret. */
export function digestsOf(values: Readonly<Record<(typeof sharedOptions)[number], unknown>>): readonly number[] {
  return sharedOptions.map((name) =>
    createHash('sha256')
      .update(JSON.stringify([name, values[name]]))
      .digest()
      .readUInt32BE(),
  );
}

/** The options that two members have different values of. */
export function differingOptions(digests: readonly number[], others: readonly number[]): readonly string[] {
  return sharedOptions.filter((_name, i) => (digests[i] ?? others[i]) !== (others[i] ?? digests[i]));
}
