export type Protocol = 'REST' | 'gRPC' | 'DNS';

export const xdsResourceTypes = ['listener', 'cluster', 'assignment'] as const;

export type XdsResourceType = (typeof xdsResourceTypes)[number];

export interface XdsMetrics {
  /** Counts a stream that has opened or closed. */
  streams(change: 1 | -1): void;
  sent(type: XdsResourceType): void;
  rejected(type: XdsResourceType): void;
  encoded(): void;
}

/** The metrics that all protocols record. */
export interface ApiMetrics {
  /**
   * @param endpoint the pattern of a route or the name of a gRPC method, so that clients cannot create new label values
   */
  served(protocol: Protocol, endpoint: string, method: string, status: number, durationSeconds: number): void;
  heartbeatsServed(succeeded: number, failed: number): void;
  /** Counts a request that was rejected because its caller lacks a valid token or a right. */
  rejected(error: 'unauthorized' | 'forbidden'): void;
  /** Counts a REST connection that has left the fast path. */
  handedOver(): void;
  readonly xds: XdsMetrics;
  readonly contentType: string;
  /**
   * Returns all metrics as text, in the format of `contentType`.
   * @param authToken the token with which a gateway queries the members
   */
  render(authToken?: string): Promise<string>;
  /** Returns the metrics of services and nodes in pieces, or `undefined` in a gateway, which has no such metrics. */
  renderServices(): Promise<readonly Buffer[]> | undefined;
}
