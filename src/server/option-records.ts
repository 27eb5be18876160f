import type { RecordedOptions } from '../member/backup/backup.ts';
import { fingerprintsOf } from '../member/backup/fingerprints.ts';
import { digestsOf } from '../member/context/shared-options.ts';
import { inheritedOptionsOf } from './config/inheritance.ts';
import type { MemberOptions } from './config/member-options.ts';
import { networksIn } from './config/option-schemas.ts';
import { anonymousOf, tlsOf } from './config/security.ts';

/** What a member writes about its options into each backup, and into its data directory for `recover`. */
export function recordedOptionsOf(options: MemberOptions): RecordedOptions {
  return {
    host: options.host,
    options: inheritedOptionsOf(options),
    hasAllOptions: true,
    hasToken: options.authTokens !== null,
    fingerprints: fingerprintsOf(options.clusterSecrets ?? [], options.authTokens ?? []),
  };
}

/** What a member sends to the other members, so that each member can report the options that differ. */
export function optionDigestsOf(options: MemberOptions): readonly number[] {
  const values = {
    'auth-token': options.authTokens?.toSorted(),
    'heartbeat-interval': options.heartbeatIntervalSeconds,
    'unhealthy-after': options.unhealthyAfterSeconds,
    'remove-after': options.removeAfterSeconds,
    'mass-silence-grace': options.massSilenceGraceSeconds,
    'ttl-min': options.ttlMinSeconds,
    'ttl-max': options.ttlMaxSeconds,
    'validate-dependencies': options.validateDependencies,
    'max-instances': options.maxInstances,
    'max-state-bytes': options.maxStateBytes,
    'max-keys': options.maxKeys,
    // The order counts: a member that still uses the old secret for its certificate is cut off when the others remove it.
    'cluster-secret': options.clusterSecrets,
    // The effect of `auth-token` is omitted here, because that option has its own digest.
    anonymous: anonymousOf({ ...options, authTokens: null }),
    'jwt-issuers': options.jwtIssuers,
    'check-allow': options.checkAllow,
    'consul-ids': options.consulIds,
    datacenter: options.datacenter,
    'default-environment': options.defaultEnvironment ?? '',
    // Members on one machine need different ports, so only the presence of DNS is compared.
    'dns-port': options.dnsPort !== null,
    'dns-allow': networksIn(options.dnsAllow).toSorted(),
    tls: tlsOf(options) !== 'off',
    'tls-cert': tlsOf(options) === 'files',
    'allow-plaintext': tlsOf(options) !== 'off' && options.allowsPlaintext,
    'trusted-proxies': networksIn(options.trustedProxies).toSorted(),
    'check-only': networksIn(options.checkOnly).toSorted(),
  };
  return digestsOf(values);
}
