import { z } from 'zod';
import { optional, type Raw } from '../../../shared/model/queries/queries.ts';
import type { InstanceRecord } from '../../../shared/replicated/records.ts';
import { type ShownField, shownFields } from '../../../shared/replicated/stored/fields.ts';
import { parseWith } from '../../../shared/replicated/validation/validation.ts';
import type { ElementJson } from '../encoding.ts';
import { pagedRecordsJson, recordsJson } from '../record-json.ts';
import { fieldsSchema } from '../rest/contract/record-fields.ts';
import { elementJson } from './sliced-json.ts';

const list = z.string();

/**
 * Parses the query parameter `fields`, a comma-separated list of the fields to return.
 * @returns the fields in the order of a record, or `null` for all fields if the parameter is absent
 * @throws RegistryError `invalid_parameter`
 */
export function parseFields(raw: Raw): readonly ShownField[] | null {
  const text = optional(raw, 'fields', list);
  if (text === undefined) return null;
  const names = new Set(text.split(',').map((name) => name.trim()));
  // The list is cut, because reporting thousands of wrong names takes 20 ms. A list with one name more than there are
  // fields still contains a wrong name.
  return parseWith(fieldsSchema, [...names].slice(0, shownFields.length + 1), 'invalid_parameter', 'fields');
}

/**
 * Returns an encoder that writes only these fields of each record.
 * @param fields the result of `parseFields`
 * @param isPaged whether the records are one of several pages
 */
export function jsonWith(fields: readonly ShownField[] | null, isPaged = false): ElementJson<InstanceRecord> {
  if (fields === null) return isPaged ? pagedRecordsJson : recordsJson;
  return elementJson((record) => JSON.stringify(Object.fromEntries(fields.map((name) => [name, record[name]]))));
}
