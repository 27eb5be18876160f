import { z } from 'zod';
import { type ShownField, shownFields } from '../../../model/stored/fields.ts';

export type RecordField = ShownField;

export const fieldNames = shownFields;

/** Validates a selection of fields. The result always has `name` and `id`, because they identify the instance. */
export const fieldsSchema = z
  .array(z.enum(fieldNames, `must be a field of a record: ${fieldNames.join(', ')}`))
  .transform((asked) => fieldNames.filter((name) => name === 'name' || name === 'id' || asked.includes(name)));
