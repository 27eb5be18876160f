import type { z } from 'zod';

/**
 * Works like `schema.safeParse` for the JSON of a request, but never throws. Zod compares the `length` of a value with a limit
 * even if the value has the wrong type, and that comparison throws for a length such as `{"toString": false}`.
 */
export function safeParse<T>(
  schema: z.ZodType<T>,
  input: unknown,
  options?: z.core.ParseContext<z.core.$ZodIssue>,
): z.ZodSafeParseResult<T> {
  try {
    return schema.safeParse(input, options);
  } catch (error) {
    if (!(error instanceof TypeError)) throw error;
    // The value keeps its wrong type without that length, so the schema now names its field.
    const json = JSON.stringify(input, (key, value) => (key === 'length' && typeof value === 'object' ? null : value));
    const parsed = schema.safeParse(JSON.parse(json), options);
    if (parsed.success) throw error;
    return parsed;
  }
}
