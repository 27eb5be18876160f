import { z } from 'zod';
import { longEnvironmentName } from '../../../../shared/replicated/validation/registration-schemas.ts';
import { typedAs } from './shapes.ts';

export const count = z.int().min(0);
export const timestamp = z
  .string()
  .regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/)
  .meta({ format: 'date-time', description: 'RFC 3339, UTC, milliseconds.' });
export const environment = typedAs(longEnvironmentName, 'Environment', 'replicated/records.ts');
