/** The request that drains all instances of a node together, and its validation. */

import { z } from 'zod';
import { nodeNames } from '../nodes/nodes.ts';
import type { NodeMaintenanceUpdate } from '../records.ts';
import { flag, objectError } from '../validation/common-schemas.ts';
import { checkJson } from '../validation/json-values.ts';
import { drainGuardFields, reason } from '../validation/registration-schemas.ts';
import { checkRun, parseWith } from '../validation/validation.ts';

export const nodeMaintenanceBody = z.strictObject(
  {
    node: z
      .string({ error: 'must be the name of a node, such as "db-1"' })
      .regex(nodeNames.pattern, 'must have 1 to 253 letters, digits, "_", "." or "-", such as "db-1"'),
    draining: flag.describe('Whether the instances of the node drain.'),
    reason: reason.optional().describe('Why the node is drained. The history shows the reason.'),
    ...drainGuardFields,
  },
  objectError('must be a JSON object such as {"draining": true}'),
);

/** @throws RegistryError `validation_error` with the field */
export function parseNodeMaintenance(input: unknown): NodeMaintenanceUpdate {
  checkJson(input);
  const { reason: why, ...update } = parseWith(nodeMaintenanceBody, input, 'validation_error');
  checkRun(update);
  return why ? { ...update, reason: why } : update;
}

/** The drain of a node can cover this many services, so that its command fits into one log entry. */
export const maxServicesOfNode = 1_000;
