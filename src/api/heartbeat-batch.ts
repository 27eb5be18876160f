import { RegistryError } from '../model/errors.ts';

/**
 * The instances of a batch of heartbeats; each is validated by the registry.
 * @throws RegistryError `validation_error` or `payload_too_large`
 */
export function parseHeartbeatBatch(body: unknown, maxInstances: number): readonly unknown[] {
  const instances =
    typeof body === 'object' && body !== null && 'instances' in body && Object.keys(body).length === 1
      ? body.instances
      : undefined;
  if (!Array.isArray(instances)) {
    throw new RegistryError(
      'validation_error',
      'The request body must be like {"instances": [{"name": "billing", "id": "billing-1"}]}, without other fields.',
      { field: 'instances' },
    );
  }
  checkBatchLength(instances.length, maxInstances);
  return instances;
}

/** @throws RegistryError `payload_too_large` */
export function checkBatchLength(length: number, limit: number): void {
  if (length <= limit) return;
  throw new RegistryError(
    'payload_too_large',
    `instances has ${length} entries. The limit is ${limit}. Send several batches.`,
    { field: 'instances', details: { limit } },
  );
}
