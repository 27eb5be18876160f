import { RegistryError } from '../model/errors.ts';
import type { HeartbeatFailure, HeartbeatResult, HeartbeatsResult } from '../model/records.ts';
import type { ServedOptions } from '../model/service.ts';
import { parseHeartbeatTargets } from '../model/validation/validation.ts';
import { statusOf } from './error-table.ts';
import type { Permissions, Services } from './operations.ts';

/** What a heartbeat for an unknown instance takes until it has failed. */
const bytesPerHeartbeat = 1_200;

export async function renewOne(
  { registry, metrics }: Services,
  target: unknown,
  options: ServedOptions,
): Promise<HeartbeatResult> {
  try {
    const result = await registry.heartbeat(target, options);
    metrics?.heartbeatsServed(1, 0);
    return result;
  } catch (error) {
    if (!isCallersMistake(error)) metrics?.heartbeatsServed(0, 1);
    throw error;
  }
}

export interface HeartbeatBatch {
  /** Not validated yet. */
  readonly instances: readonly unknown[];
  /** The caller sends it again in parts unless all are renewed, and only that counts in the metrics then. */
  readonly isAttempt?: true;
}

export function memoryOfBatch({ instances }: HeartbeatBatch): number {
  return bytesPerHeartbeat * instances.length;
}

export async function renewAll(
  services: Services,
  { instances, isAttempt }: HeartbeatBatch,
  options: ServedOptions,
  caller: Permissions,
): Promise<HeartbeatsResult> {
  const { metrics } = services;
  try {
    const result = await renewAllowed(services, instances, options, caller);
    const failed = result.failed.filter(({ error }) => error !== 'validation_error');
    if (!isAttempt || result.renewed === instances.length) metrics?.heartbeatsServed(result.renewed, failed.length);
    return result;
  } catch (error) {
    if (!isCallersMistake(error)) metrics?.heartbeatsServed(0, instances.length);
    throw error;
  }
}

/** Entries that the client must not change fail, and the others are renewed. */
async function renewAllowed(
  { registry }: Services,
  instances: readonly unknown[],
  options: ServedOptions,
  caller: Permissions,
): Promise<HeartbeatsResult> {
  if (!instances.some((each) => caller.refusalToChange(each))) return registry.heartbeats(instances, options);
  const { targets, malformed } = parseHeartbeatTargets(instances);
  const refused: HeartbeatFailure[] = [];
  const allowed = targets.filter((target) => {
    const refusal = caller.refusalToChange(target);
    if (refusal) refused.push({ name: target.name, id: target.id, error: refusal.code, message: refusal.message });
    return !refusal;
  });
  const { renewed, failed } = await registry.heartbeats(allowed, options);
  return { renewed, failed: [...malformed, ...refused, ...failed] };
}

/** A request that names no instance, or no token, says nothing about the health of the fleet. */
function isCallersMistake(error: unknown): boolean {
  if (!(error instanceof RegistryError)) return false;
  const { http } = statusOf(error);
  return http >= 400 && http <= 403;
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
