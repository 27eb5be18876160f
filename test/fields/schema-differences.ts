import { basename } from 'node:path';
import type { JsonSchema } from '../../src/server/api/rest/contract/schemas.ts';

interface Comparison {
  /** The names of the Python records that were compared. */
  readonly records: string[];
  readonly differences: string[];
}

/**
 * Compares a Python type with the schema of a response. The Python type may be wider, such as `str` for an enumeration
 * or `Dict[str, Any]` for an object. But a `TypedDict` must have exactly the fields of the response.
 * @param named the schemas to which the API's references lead
 */
export function compareWithApi(
  pythonType: JsonSchema,
  response: JsonSchema,
  named: Readonly<Record<string, JsonSchema>>,
): Comparison {
  const { records, differences }: Comparison = { records: [], differences: [] };

  function alternativesOf(schema: JsonSchema): readonly JsonSchema[] {
    if (schema.$ref) return alternativesOf(named[basename(schema.$ref)] ?? {});
    if (schema.type) return [schema.type].flat().map((type) => ({ ...schema, type }));
    return (schema.anyOf ?? schema.allOf)?.flatMap(alternativesOf) ?? [schema];
  }

  function compare(python: JsonSchema, api: JsonSchema, path: string): void {
    const isAny = Object.keys(python).length === 0;
    if (isAny) return;
    for (const sent of alternativesOf(api)) {
      const declared = alternativesOf(python).find(
        ({ type }) => type === sent.type || (type === 'number' && sent.type === 'integer'),
      );
      if (!declared) differences.push(`${path} can be of the type ${sent.type}`);
      else if (declared.items) compare(declared.items, sent.items ?? {}, `${path}[]`);
      else if (declared.properties) compareRecord(declared, sent);
      else if (typeof declared.additionalProperties === 'object') {
        for (const value of valuesOf(sent)) compare(declared.additionalProperties, value, `${path}[]`);
      }
    }
  }

  function compareRecord(python: JsonSchema, api: JsonSchema): void {
    records.push(String(python.title));
    for (const field of Object.keys({ ...python.properties, ...api.properties })) {
      const path = `${python.title}.${field}`;
      const declared = python.properties?.[field];
      const sent = api.properties?.[field];
      if (!declared) differences.push(`${path} is missing in Python`);
      else if (!sent) differences.push(`${path} is not in the API`);
      else if (python.required?.includes(field) && !api.required?.includes(field)) {
        differences.push(`${path} is required in Python, but can be absent`);
      } else compare(declared, sent, path);
    }
  }

  compare(pythonType, response, 'the response');
  return { records, differences };
}

function valuesOf({ properties = {}, additionalProperties }: JsonSchema): JsonSchema[] {
  return [...Object.values(properties), ...(typeof additionalProperties === 'object' ? [additionalProperties] : [])];
}
