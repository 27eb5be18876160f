import { RegistryError } from '../model/errors.ts';
import type { DelayedLease } from '../model/gateway.ts';
import type { HeartbeatFailure, HeartbeatResult, HeartbeatsResult } from '../model/records.ts';
import type { ServedOptions } from '../model/service.ts';
import { parseHeartbeatTargets } from '../model/validation/validation.ts';
import { byEnvironments } from './access/grants.ts';
import { statusOf } from './error-table.ts';
import type { Permissions, Services } from './operation-context.ts';

/** The estimated memory that one heartbeat of a batch uses in the worst case, which is an unknown instance. */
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
  /** The entries as the client sent them. They are not validated yet. */
  readonly instances: readonly unknown[];
  /**
   * Marks a batch that the caller sends again in parts if any heartbeat fails. The metrics count such a batch only if
   * it succeeds completely, so that no heartbeat is counted twice.
   */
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

/** Renews the instances that the caller may change, and reports the other entries of the batch as failed. */
async function renewAllowed(
  { registry }: Services,
  instances: readonly unknown[],
  options: ServedOptions,
  caller: Permissions,
): Promise<HeartbeatsResult> {
  const isUniform = !caller.identity.grants && !instances.some((each) => caller.refusalToChange(each));
  if (isUniform) return registry.heartbeats(instances, options);
  const { targets, malformed } = parseHeartbeatTargets(instances);
  const refused: HeartbeatFailure[] = [];
  const allowed = targets.filter((target) => {
    const refusal = caller.refusalToChange(target);
    if (refusal) refused.push({ name: target.name, id: target.id, error: refusal.code, message: refusal.message });
    return !refusal;
  });
  const results = await Promise.all(
    byEnvironments(allowed, options, caller).map((part) => registry.heartbeats(part.targets, part.options)),
  );
  return {
    renewed: results.reduce((sum, { renewed }) => sum + renewed, 0),
    failed: [...malformed, ...refused, ...results.flatMap(({ failed }) => failed)],
  };
}

/** Extends the leases whose heartbeats wait in a gateway. The results have the order of the leases. */
export async function extendAll(
  { registry }: Services,
  leases: readonly DelayedLease[],
  options: ServedOptions,
  caller: Permissions,
): Promise<readonly number[]> {
  for (const lease of leases) {
    const refusal = caller.refusalToChange(lease);
    if (refusal) throw refusal;
  }
  if (!registry.extendLeases) return [];
  const waitsMs = new Map<DelayedLease, number | undefined>();
  await Promise.all(
    byEnvironments(leases, options, caller).map(async (part) => {
      const results = await registry.extendLeases?.(part.targets, part.options);
      for (const [position, lease] of part.targets.entries()) waitsMs.set(lease, results?.[position]);
    }),
  );
  return leases.map((lease) => waitsMs.get(lease) ?? 0);
}

/** Whether a request was malformed or not authorized. Such failures do not lower the success rate of heartbeats. */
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

/**
 * Gives the registry a heartbeat of an instance that was refused because of its token, as evidence for its reports.
 * @param target the part of the request that can name the instance, not yet validated
 */
export function noteRefusedHeartbeat(
  { registry }: Services,
  operation: { readonly lane: string; readonly right: string },
  address: string,
  { code }: RegistryError,
  target: unknown,
): void {
  if (operation.lane !== 'heartbeat' || operation.right !== 'write') return;
  if (code !== 'unauthorized' && code !== 'forbidden') return;
  const { name, id } = Object(target);
  const instance = typeof name === 'string' && typeof id === 'string' ? { name, id } : { name: '', id: '' };
  registry.noteRefusedHeartbeat?.({ address, ...instance, lacksRight: code === 'forbidden' });
}
