/**
 * `apply` sends many registrations in one request to these paths. The body is a list of the bodies of single requests. The
 * response has the result of each, or `null` if it has failed. A single request then shows the error.
 */
export const batchPaths = { native: '/agent/batch/native', consul: '/agent/batch/consul' } as const;

/** The result for a service of Consul. It is empty if another request has removed the service again. */
export interface StoredService {
  readonly name?: string | undefined;
  readonly lease_id?: number | undefined;
}

/** A member accepts a body of 64 KiB. */
export const batchLimits = {
  maxItems: 100,
  maxSize: 60 * 1024,
  sizeOf: (body: unknown): number => Buffer.byteLength(JSON.stringify(body)) + 1,
};
