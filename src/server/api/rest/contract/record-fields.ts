import { z } from 'zod';
import { shownFields } from '../../../../shared/replicated/stored/fields.ts';

/** Validates a selection of fields. The result always has `name` and `id`, because they identify the instance. */
export const fieldsSchema = z
  .array(z.enum(shownFields, `must be a field of a record: ${shownFields.join(', ')}`))
  .transform((asked) => shownFields.filter((name) => name === 'name' || name === 'id' || asked.includes(name)));
