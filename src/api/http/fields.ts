import { z } from 'zod';
import { optional, type Raw } from '../../model/queries/queries.ts';
import type { InstanceRecord } from '../../model/records.ts';
import { parseWith } from '../../model/validation/validation.ts';
import type { ElementJson } from '../encoding.ts';
import { recordsJson } from '../record-json.ts';
import { type Field, fieldNames, fieldsSchema } from '../rest/contract/record-fields.ts';
import { elementJson } from './sliced-json.ts';

const list = z.string();

/**
 * The parameter `fields`, names with commas between them: which fields are to be shown, in the order of a record.
 * `null` without it: all of them.
 * @throws RegistryError `invalid_parameter`
 */
export function parseFields(raw: Raw): readonly Field[] | null {
  const text = optional(raw, 'fields', list);
  if (text === undefined) return null;
  const names = new Set(text.split(',').map((name) => name.trim()));
  // One more than there are fields includes a mistake. Finding thousands of them takes 20 ms.
  return parseWith(fieldsSchema, [...names].slice(0, fieldNames.length + 1), 'invalid_parameter', 'fields');
}

/** Makes the JSON of records with these fields. @param fields of `parseFields` */
export function jsonWith(fields: readonly Field[] | null): ElementJson<InstanceRecord> {
  if (fields === null) return recordsJson;
  return elementJson((record) => JSON.stringify(Object.fromEntries(fields.map((name) => [name, record[name]]))));
}
