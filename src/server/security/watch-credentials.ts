import type { LocalCluster } from '../../member/status/local-cluster.ts';
import type { IssuerState } from '../../shared/model/access/issuers.ts';
import { certificateFindings, expiringCertificate } from '../../shared/model/advice/expiry.ts';
import { finding } from '../../shared/model/advice/sentences.ts';
import type { PrometheusMetrics } from '../api/metrics/metrics.ts';
import { certificateGauges } from './certificate-expiry.ts';
import type { ServedTls } from './client-tls.ts';

interface Credentials {
  readonly nodeId: string;
  readonly tls: ServedTls | undefined;
  readonly issuers: { states(): readonly IssuerState[] } | undefined;
}

/** Adds the findings and the metrics about a member's certificate, its JWT issuers and the cluster's tokens. */
export function watchCredentials(
  { nodeId, tls, issuers }: Credentials,
  cluster: LocalCluster,
  metrics: PrometheusMetrics,
): void {
  const issuersWhere = (isAffected: (state: IssuerState) => boolean | undefined) =>
    (issuers?.states() ?? [])
      .filter(isAffected)
      .map(({ issuer, rule }) => (rule ? `${issuer} (rule ${rule})` : issuer));
  // An issuer has no problem until the first attempt to load its keys has ended.
  const issuersWithoutKeys = () => issuersWhere(({ hasKeys, problem }) => !hasKeys && problem !== null);
  cluster.credentialFindings = () => {
    const failing = issuersWithoutKeys();
    const outdated = issuersWhere(({ hasKeys, isDown, problem }) => hasKeys && !isDown && problem !== null);
    const down = issuersWhere(({ hasKeys, isDown }) => hasKeys && isDown);
    const withoutSecret = issuersWhere(({ lacksSecret }) => lacksSecret);
    return [
      ...certificateFindings(nodeId, expiringCertificate(tls?.chain() ?? [], Date.now())),
      ...(failing.length > 0 ? [finding('issuer-without-keys', [nodeId], failing)] : []),
      ...(outdated.length > 0 ? [finding('issuer-keys-outdated', [nodeId], outdated)] : []),
      // This finding has no code of its own, because members of 0.9.0 would take it for a problem with data.
      ...(down.length > 0 ? [finding('issuer-keys-outdated', [nodeId], down, true)] : []),
      ...(withoutSecret.length > 0 ? [finding('issuer-without-secret', [nodeId], withoutSecret)] : []),
    ];
  };
  metrics.watchMember(() => ({
    ...certificateGauges(tls?.chain()),
    tokens_expiring: cluster.tokenExpiriesMs.length,
    jwt_issuers_without_keys: issuersWithoutKeys().length,
  }));
}
