import { z } from 'zod';

/** A schema for each field of `T`. A field that is optional in `T` needs an optional schema. */
export type FieldSchemas<T> = {
  readonly [K in keyof T]-?: undefined extends T[K] ? z.ZodOptional<z.ZodType<T[K]>> : z.ZodType<T[K]>;
};

/** Builds an object schema, and lets the compiler check that it has exactly the fields of `T`. */
export function fieldsOf<T>() {
  return <F extends FieldSchemas<T>>(fields: F) => z.object(fields);
}

export const count = z.int().min(0);
export const timestamp = z
  .string()
  .regex(/^\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z$/)
  .meta({ format: 'date-time', description: 'RFC 3339, UTC, milliseconds.' });
