/** The fields that the schemas of several responses have in common. */

import { z } from 'zod';
import type { ErrorCode } from '../../../../../shared/replicated/errors.ts';
import { maxWeight } from '../../../../../shared/replicated/maintenance.ts';
import { instanceId, serviceName } from '../../../../../shared/replicated/validation/registration-schemas.ts';
import { errorTable } from '../../../error-table.ts';
import { count } from '../fields.ts';
import { typedAs } from '../shapes.ts';

export const status = typedAs(z.enum(['up', 'unhealthy', 'unknown']), 'Status', 'replicated/records.ts').describe(
  'Health of the instance.',
);
export const statusOrDown = typedAs(z.enum([...status.options, 'down']), 'QueryableStatus', 'replicated/records.ts');
export const revision = count.describe('Revision of the last change, heartbeats excluded.');
export const leaseId = count.describe('Fencing token. Each registration gets a higher one.');
export const name = serviceName.describe('Name of the service.');
export const id = instanceId.describe('Id of the instance.');
export const weight = z.int().min(1).max(maxWeight);
export const version = z.string().describe('A semantic version.');
export const dependencies = z.array(serviceName);
export const health = typedAs(
  z.enum([...status.options, 'missing']),
  'ServiceHealth',
  'replicated/queries/catalog-queries.ts',
).describe('up if at least one instance is up. missing if there is no instance.');

export const errorCode = z.enum(Object.keys(errorTable) as [ErrorCode, ...ErrorCode[]]);
