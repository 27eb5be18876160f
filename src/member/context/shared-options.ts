import { createHash } from 'node:crypto';

/**
 * A cluster works if these options differ between members, and an operator may intend that. So a difference causes a
 * warning, but no alert.
 */
export const servingOptions = [
  'dns-port',
  'dns-allow',
  'tls',
  'tls-cert',
  'allow-plaintext',
  'trusted-proxies',
] as const;

/**
 * Options that should be equal on all members, because each member applies its own value to the clients that call it. Add new
 * options only at the very end: members compare the values by position, even with members of other releases.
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
  ...servingOptions,
  'check-only',
  'max-keys',
  'default-environment',
  'mass-silence-grace',
] as const;

/** Hashes the value of each shared option. Members exchange the hashes, because some values are secret. */
export function digestsOf(values: Readonly<Record<(typeof sharedOptions)[number], unknown>>): readonly number[] {
  return sharedOptions.map((name) =>
    createHash('sha256')
      .update(JSON.stringify([name, values[name]]))
      .digest()
      .readUInt32BE(),
  );
}

/** Returns the options whose hashes differ between two members. An option that only one of them reports is ignored. */
export function differingOptions(digests: readonly number[], others: readonly number[]): readonly string[] {
  return sharedOptions.filter((_name, i) => (digests[i] ?? others[i]) !== (others[i] ?? digests[i]));
}
