/** Metrics of REST and gRPC. */
export interface ApiMetrics {
  /** @param endpoint the route's pattern, never the path: paths are without number */
  httpServed(endpoint: string, method: string, status: number, durationSeconds: number): void;
  /** @param code the gRPC status */
  grpcServed(method: string, code: number): void;
  heartbeatsServed(succeeded: number, failed: number): void;
  readonly contentType: string;
  /** All metrics as text, in the format of `contentType`. */
  render(): Promise<string>;
}
