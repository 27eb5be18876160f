/** This file has the contract of `PUT /v1/catalog/import`, with which `import consul` sends a batch of instances. */

import { z } from 'zod';
import { isLoopback } from '../base/loopback.ts';
import { batchLimits } from './apply-batches.ts';
import { invalid } from './fields.ts';

export const importPath = '/catalog/import';

const copy = z.strictObject({
  node: z.strictObject({ name: z.string().max(512), address: z.string().max(512) }),
  /** A body for `agent/service/register`. */
  service: z.unknown(),
  /** The reason of the maintenance in Consul, or `null` without a maintenance. */
  maintenance: z.string().nullable(),
  /** This field says whether a check of the node fails, so that the instance must have no copy. */
  is_node_down: z.boolean(),
  /** Consul's `CreateIndex`, which changes if the instance is deregistered there and registers again. */
  create_index: z.number().default(0),
});

const request = z.strictObject({
  instances: z.array(copy).max(batchLimits.maxItems),
  dry_run: z.boolean(),
  /** This field says whether the instances that were deregistered in Manifest are copied again. */
  overwrite: z.boolean().default(false),
});

export type InstanceCopy = z.infer<typeof copy>;
export type ImportRequest = z.infer<typeof request>;

/** The response has one result for each instance. With `moved` and `deregistered`, Manifest's state is newer than Consul's. */
export const importResults = z.array(
  z.object({
    result: z.enum(['copied', 'moved', 'deregistered', 'node_down', 'invalid', 'forbidden']),
    message: z.string().optional(),
    /** The id of the check that has made the instance invalid. */
    check: z.string().optional(),
  }),
);

export type ImportResult = z.infer<typeof importResults>[number];

/** @throws RegistryError `validation_error` */
export function parseImportRequest(body: unknown): ImportRequest {
  const { data, error } = request.safeParse(body);
  if (data) return data;
  const [issue] = error.issues;
  const place = issue?.path.join('.') || 'the body';
  throw invalid(`Invalid import at ${place}: ${issue?.message.slice(0, 200)}. Use "chora-manifest import consul".`);
}

/** How a member scopes the ids of Consul's API. */
export interface IdScope {
  readonly consulIds: 'agent' | 'cluster';
  readonly nodeId: string;
}

/** Returns the agent within which the ids of a machine are unique, if that machine has no host agent. */
export function agentAt(address: string, { consulIds, nodeId }: IdScope): string {
  if (consulIds === 'cluster') return '';
  return isLoopback(address) ? nodeId : address;
}
