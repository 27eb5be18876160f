import type { GrpcServer } from './protocol/grpc-server.ts';

/** Explains the error that Envoy gets for a separate stream of endpoints, or for delta xDS. Envoy logs that error. */
export function adviseAds(server: GrpcServer): void {
  server.addAdvice(
    'envoy.service',
    'Manifest serves xDS only on the aggregated stream (ADS), and not as delta xDS. Give Envoy an "ads_config" with "api_type: GRPC", and each cluster "eds_config: { ads: {} }": see "Envoy" in docs/xds.md.',
  );
}
