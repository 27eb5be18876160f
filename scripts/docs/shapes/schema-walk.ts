/** Reads the zod schemas of the API, for the generators of types and for the comparison with the protobuf messages. */

import { z } from 'zod';
import { schemas } from '../../../src/server/api/rest/contract/schemas.ts';
import { findShape, type Shape } from '../../../src/server/api/rest/contract/shapes.ts';

/** A schema without the wrappers that only make it optional or nullable. */
export interface Value {
  readonly schema: z.ZodType;
  readonly shape: Shape | undefined;
  readonly isOptional: boolean;
  readonly isNullable: boolean;
  readonly description: string | undefined;
}

export function unwrap(wrapped: z.core.$ZodType): Value {
  const schema = wrapped as z.ZodType;
  const shape = findShape(schema);
  const { description } = schema;
  const around = (inner: z.core.$ZodType, marks: Partial<Value> = {}): Value => {
    const value = unwrap(inner);
    return { ...value, shape: shape ?? value.shape, description: description ?? value.description, ...marks };
  };
  if (schema instanceof z.ZodOptional) return around(schema.unwrap(), { isOptional: true });
  if (schema instanceof z.ZodNullable) return around(schema.unwrap(), { isNullable: true });
  if (schema instanceof z.ZodPipe) return around(schema.out instanceof z.ZodTransform ? schema.in : schema.out);
  return { schema, shape, isOptional: false, isNullable: false, description };
}

export interface Field extends Value {
  readonly name: string;
}

/** Returns no fields for a schema that is not an object. */
export function listFields(schema: z.ZodType): Field[] {
  const fields = schema instanceof z.ZodObject ? Object.entries(schema.shape) : [];
  return fields.map(([name, field]) => {
    const value = unwrap(field);
    // The description of a named type stands at that type, and is not repeated at each use.
    const isOfType = value.schema instanceof z.ZodObject && value.description === value.shape?.schema.description;
    return { ...value, name, description: isOfType ? undefined : value.description };
  });
}

/** Returns the fields that a shape does not inherit unchanged from its base. */
export function listOwnFields({ schema, base }: Shape): Field[] {
  const all = (schema as z.ZodObject).shape;
  return listFields(schema).filter(({ name }) => all[name] !== base?.shape[name]);
}

/** Returns the schema of the entries of a list or a map, or `undefined` for any other schema. */
export function entryOf(schema: z.ZodType): Value | undefined {
  if (schema instanceof z.ZodArray) return unwrap(schema.element);
  return schema instanceof z.ZodRecord ? unwrap(schema.valueType) : undefined;
}

export function isWholeNumber(schema: z.ZodType): boolean {
  return schema instanceof z.ZodNumber && (schema.format ?? '').includes('int');
}

/** Returns all named shapes of the API. Each comes after the shapes that it uses. */
export function listShapes(): Shape[] {
  const found = new Map<string, Shape>();
  function visit({ schema, shape }: Value): void {
    if (shape?.base) visit(unwrap(shape.base));
    const entry = entryOf(schema);
    for (const part of entry ? [entry] : listFields(schema)) visit(part);
    if (!shape) return;
    const other = found.get(shape.name);
    if (other && other.file !== shape.file) throw new Error(`Two shapes have the name ${shape.name}. Rename one.`);
    found.set(shape.name, shape);
  }
  for (const schema of Object.values(schemas)) visit(unwrap(schema));
  return [...found.values()];
}
