export type Protocol = 'REST' | 'gRPC' | 'DNS';

/** Metrics of all protocols. */
export interface ApiMetrics {
  /** @param endpoint the pattern of a route or the name of a gRPC method, so that no client can make up labels */
  served(protocol: Protocol, endpoint: string, method: string, status: number, durationSeconds: number): void;
  heartbeatsServed(succeeded: number, failed: number): void;
  /** A caller lacks a right. */
  rejected(error: 'unauthorized' | 'forbidden'): void;
  readonly contentType: string;
  /** All metrics as text, in the format of `contentType`. @param authToken with which a gateway asks the members */
  render(authToken?: string): Promise<string>;
}
