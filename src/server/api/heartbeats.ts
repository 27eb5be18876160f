import type { DelayedLease } from '../../shared/model/gateway.ts';
import type { HeartbeatFailure, HeartbeatResult, HeartbeatsResult } from '../../shared/model/results.ts';
import type { ServedOptions } from '../../shared/model/service.ts';
import { parseHeartbeatTargets } from '../../shared/model/validation/instance-requests.ts';
import { RegistryError } from '../../shared/replicated/errors.ts';
import { byEnvironments, variesByService } from './access/grants.ts';
import { statusOf } from './error-table.ts';
import type { Permissions, Services } from './operation-context.ts';

/** The estimated memory that one heartbeat of a batch uses in the worst case, which is an unknown instance. */
const bytesPerHeartbeat = 1_200;

/** If a whole batch is refused, only this many of its entries are noted, so that a refusal stays cheap under overload. */
const maxNotedOfBatch = 100;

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
    if (error instanceof RegistryError) noteRefusal(registry, options.client, error.code, target);
    throw error;
  }
}

export interface HeartbeatBatch {
  /** The entries as the client sent them. They are not validated yet. */
  readonly instances: readonly unknown[];
}

export function memoryOfBatch({ instances }: HeartbeatBatch): number {
  return bytesPerHeartbeat * instances.length;
}

export async function renewAll(
  services: Services,
  { instances }: HeartbeatBatch,
  options: ServedOptions,
  caller: Permissions,
): Promise<HeartbeatsResult> {
  const { registry, metrics } = services;
  try {
    const isUniform = !variesByService(caller.identity) && !instances.some((each) => caller.refusalToChange(each));
    const result = await (isUniform
      ? registry.heartbeats(instances, options)
      : renewAllowed(services, instances, options, caller));
    if (result.failed.some(({ error }) => error === 'forbidden')) await caller.confirmRights();
    for (const each of result.failed) noteRefusal(registry, options.client, each.error, each);
    const failed = result.failed.filter(({ error }) => error !== 'validation_error');
    metrics?.heartbeatsServed(result.renewed, failed.length);
    return result;
  } catch (error) {
    if (!isCallersMistake(error)) metrics?.heartbeatsServed(0, instances.length);
    if (error instanceof RegistryError) noteRefusals(registry, options.client, error.code, instances);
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
 * Gives the registry the heartbeats of a call that was refused before it ran, as evidence for its reports.
 * @param target the part of the request that can name the instances, not yet validated
 */
export function noteRefusedHeartbeat(
  { registry }: Services,
  operation: { readonly lane: string; readonly right: string; readonly subject?: string | undefined },
  address: string,
  { code }: RegistryError,
  target: unknown,
): void {
  if (operation.lane !== 'heartbeat' || operation.right !== 'write' || operation.subject === 'lock') return;
  const { instances } = Object(target);
  noteRefusals(registry, address, code, Array.isArray(instances) ? instances : [target]);
}

type Registry = Services['registry'];

function noteRefusals(
  registry: Registry,
  address: string | undefined,
  code: string,
  targets: readonly unknown[],
): void {
  for (const target of targets.slice(0, maxNotedOfBatch)) noteRefusal(registry, address, code, target);
}

function noteRefusal(registry: Registry, address: string | undefined, code: string, target: unknown): void {
  const { name, id } = Object(target);
  const instance = typeof name === 'string' && typeof id === 'string' ? { name, id } : { name: '', id: '' };
  const lacksRight = code === 'forbidden';
  const error = lacksRight || code === 'unauthorized' ? undefined : code;
  registry.noteRefusedHeartbeat?.({ address: address ?? '', ...instance, lacksRight, error });
}
