/**
 * Gives the schemas of responses the names of their types. `npm run docs` generates the TypeScript and Python types from
 * these schemas, with their descriptions as comments. The names do not appear in the OpenAPI document.
 */

import { z } from 'zod';

/** A schema for each field of `T`. A field that is optional in `T` needs an optional schema. */
export type FieldSchemas<T> = {
  readonly [K in keyof T]-?: undefined extends T[K] ? z.ZodOptional<z.ZodType<T[K]>> : z.ZodType<T[K]>;
};

export interface Shape {
  readonly name: string;
  /** The file below `src/shared/` that declares the TypeScript type. A built-in type has none. */
  readonly file?: string;
  /** The name of the generated files that have this type. It is absent if no type is generated in either language. */
  readonly subject?: string;
  /** The schema as it was named, before any use gave it another description. */
  readonly schema: z.ZodType;
  readonly base?: z.ZodObject | undefined;
}

const shapes = new WeakMap<z.core.$ZodType, Shape>();

/** Also finds the shape for the copies that `describe` makes of its schema. */
export function findShape(schema: z.core.$ZodType): Shape | undefined {
  const { parent } = schema._zod;
  return shapes.get(schema) ?? (parent && findShape(parent));
}

function register<Schema extends z.ZodType>(shape: Shape & { readonly schema: Schema }): Schema {
  shapes.set(shape.schema, shape);
  return shape.schema;
}

export const generatedFolder = 'model/responses';

/** Returns the function that declares the generated types of one subject. */
export function shapesOf(subject: string) {
  /** @param base the shape whose fields this one inherits */
  return (name: string, description: string, fields: z.ZodRawShape, base?: z.ZodObject): z.ZodObject => {
    const schema = z.object({ ...base?.shape, ...fields }).describe(description);
    return register({ name, file: `${generatedFolder}/${subject}.ts`, subject, schema, base });
  };
}

/**
 * Declares the schema of an interface that is written by hand, because a lower layer such as the replicated core needs
 * it. The compiler checks that the schema has each field of `T`. Only the Python type is generated.
 */
export function writtenByHand<T>(name: string, file: string, subject: string) {
  return <Fields extends FieldSchemas<T>>(description: string, fields: Fields) =>
    register({ name, file, subject, schema: z.object(fields).describe(description) });
}

/** Lets the generated interfaces use an existing TypeScript type for a schema, such as the alias of an enumeration. */
export function typedAs<Schema extends z.ZodType>(schema: Schema, name: string, file?: string): Schema {
  return register({ name, ...(file && { file }), schema });
}
